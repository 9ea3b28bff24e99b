using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Consensus.Writes;

/// <summary>
/// Decides which of the waiting proposals fit into the next entry, given the free disk space. A proposal's cost is
/// estimated when its turn comes, from the rows as they are then. So it waits behind others that need the space, and is
/// rejected only if it does not fit alone.
/// </summary>
/// <param name="self">This node, which leads.</param>
/// <param name="store">The rows.</param>
/// <param name="room">The free space on this node's disk. The argument says whether to measure it again.</param>
/// <param name="majority">
/// The voter with the least space in the majority with the most; null when none has reported.
/// </param>
internal sealed class EntryRoom(
    string self, IStateMachine store, Func<bool, Room> room, Func<(string Node, PeerRoom Room)?> majority)
{
    /// <summary>A cost that always fits into the reserve of a disk that is not low.</summary>
    private const long Harmless = 16 << 20;

    /// <summary>
    /// A write this small is accepted when larger ones are rejected: a lease may hold a lock or a dead service's
    /// address, and a saved position lets history be dropped.
    /// </summary>
    private const long Short = 4 << 10;

    /// <summary>
    /// Even small writes leave this much free. Without it no file can be rewritten, so no space is reclaimed.
    /// </summary>
    private const long ForRewrites = 16 << 20;

    /// <summary>The bytes that one transaction may cost now.</summary>
    public long Most => Look(anew: true).Alone;

    /// <summary>Sets the <see cref="PendingProposal.Refusal"/> of the first proposals.</summary>
    /// <param name="waiting">The proposals in their order; at least one.</param>
    /// <param name="isApplied">Whether the rows reflect all earlier entries.</param>
    /// <returns>How many proposals were decided, at least one. The others wait for a later entry.</returns>
    public int Judge(ReadOnlySpan<PendingProposal> waiting, bool isApplied)
    {
        // Fast path: accept the proposals whose worst-case costs fit together, without reading rows.
        var disk = Look(anew: false);
var count = 0;
var worst = 0L;
        while (!disk.IsLow && count < waiting.Length && (worst += waiting[count].WorstCost) <= disk.Together)
        {
            count++;
        }

        if (count == waiting.Length)
        {
            return count;
        }

        try
        {
            using var tolerance = Invariant.Tolerate();
            return isApplied ? Weigh(waiting) : Math.Max(count, Weigh(waiting[..1]));
        }
        catch (Exception unread) when (unread is StorageException or ObjectDisposedException or InvariantException)
        {
            // The node is stopping, or a caller has cancelled and reused its buffer. A real fault shows when the entry
            // is applied.
            return 1;
        }
    }

    private int Weigh(ReadOnlySpan<PendingProposal> waiting)
    {
        var disk = Look(anew: true);
        using var rows = store.Read();
        EntryCost? taken = null;
        for (var at = 0; at < waiting.Length; at++)
        {
            var transaction = EntryReader.ReadAlone(waiting[at].Transaction.Span);
            if (disk.IsLow && Growth.IsOfUsersRows(transaction))
            {
                waiting[at].Refusal = new Proposal.NoRoom(disk.Node, disk.Free, Most: null);
                continue;
            }

            var most = taken is null ? disk.MostFor(transaction) : Math.Min(disk.Together, disk.MostFor(transaction));
            var cost = taken ?? new EntryCost(rows, Math.Max(most, disk.Together), disk.IsLow ? 0 : disk.Together / 4);
            cost.Add(transaction);
            if (cost.Bytes <= most)
            {
                taken = cost;
            }
            else if (taken is null)
            {
                waiting[at].Refusal = new Proposal.NoRoom(disk.Node, disk.Free, most);
            }
            else
            {
                return at;
            }
        }

        return waiting.Length;
    }

    /// <summary>
    /// The tighter of this node's disk and the majority's. A follower has the leader's rows, so it needs about the same
    /// working space.
    /// </summary>
    private Disk Look(bool anew)
    {
        var own = room(anew);
        var disk = new Disk(self, own.Free, own, own.IsLow, anew ? store.Unwritten : 0);
        return majority() is var (node, other) && (other.Free < own.Free || (other.IsLow && !own.IsLow))
            ? disk with { Node = node, Free = Math.Min(own.Free, other.Free), IsLow = own.IsLow || other.IsLow }
            : disk;
    }

    /// <summary>The disk that an entry must fit on.</summary>
    private readonly record struct Disk(string Node, long Free, Room Own, bool IsLow, long Unwritten)
    {
        /// <summary>
        /// The limit for one transaction. A fraction of the remaining space is always allowed, so that a low disk can
        /// be cleared.
        /// </summary>
        public long Alone => Math.Max(Math.Max((Left - Own.Working) / 2, Left / 8), IsLow ? 0 : Harmless);

        /// <summary>
        /// The limit for transactions that share an entry. It leaves the reserve untouched: writes that can wait must
        /// not use it, and followers report their space late.
        /// </summary>
        public long Together => Math.Max((Left - Own.Working - Own.Reserve) / 4, Math.Min(Alone, Harmless));

        private long Left => Math.Max(0, Free - Unwritten - Own.Margin);

        public long MostFor(in TransactionView transaction)
        {
            var most = Alone;
            var endsLeases = transaction.Transaction?.Then is [Operation.EndLeases or Operation.TrimLease];
            if (IsLow && endsLeases)
            {
                // Lease expiry is not throttled, so it leaves half of the reserve to the rewrites that reclaim space.
                most = Math.Clamp((Free - Unwritten - (Own.Reserve / 2)) / 2, 0, most);
            }

            var takesShort = most < Short && (Free - Unwritten > Math.Min(Own.Reserve / 2, ForRewrites)
                || (!endsLeases && Growth.NamesOnlySystemTables(transaction)));
            return takesShort ? Short : most;
        }
    }
}

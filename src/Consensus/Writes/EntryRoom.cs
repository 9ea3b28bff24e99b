using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Consensus.Writes;

/// <summary>
/// Says which of the waiting proposals the next entry has room for on the disks. A proposal is judged at its turn, by
/// the rows as they are then. So it waits behind others that need the room, and is refused only if it can't go alone.
/// </summary>
/// <param name="self">This node, which leads.</param>
/// <param name="store">The rows.</param>
/// <param name="room">The room on this node's disk; it is looked at anew when the argument says so.</param>
/// <param name="majority">The voter with the least room in the majority with the most; null when none says.</param>
internal sealed class EntryRoom(
    string self, IStateMachine store, Func<bool, Room> room, Func<(string Node, PeerRoom Room)?> majority)
{
    /// <summary>The reserve of a disk that is not low has room for so much.</summary>
    private const long Harmless = 16 << 20;

    /// <summary>
    /// So short a write goes on where longer ones are refused: a lease may hold a lock or the address of a dead
    /// service, and a saved position lets history go.
    /// </summary>
    private const long Short = 4 << 10;

    /// <summary>Even short writes leave so much: without it no file can be rewritten, so no room comes back.</summary>
    private const long ForRewrites = 16 << 20;

    /// <summary>The bytes that one transaction may cost now.</summary>
    public long Most => Look(anew: true).Alone;

    /// <summary>Sets the <see cref="PendingProposal.Refusal"/> of the first proposals.</summary>
    /// <param name="waiting">The proposals in their order; at least one.</param>
    /// <param name="isApplied">Whether the rows show all entries before this one.</param>
    /// <returns>How many were judged, at least one. The others wait for a later entry.</returns>
    public int Judge(ReadOnlySpan<PendingProposal> waiting, bool isApplied)
    {
        var (disk, count, worst) = (Look(anew: false), 0, 0L);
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
            // The node stops, or a caller has given up and taken its bytes back. Applying the entry meets a true fault.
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

    /// <summary>A follower's rows are the leader's, so they need about the same room to work.</summary>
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
        /// <summary>For one transaction. A part of what is left may always go, so a low disk can be cleared.</summary>
        public long Alone => Math.Max(Math.Max((Left - Own.Working) / 2, Left / 8), IsLow ? 0 : Harmless);

        /// <summary>
        /// For transactions that share an entry. They leave the reserve alone: what can wait must not take it, and
        /// followers tell their room late.
        /// </summary>
        public long Together => Math.Max((Left - Own.Working - Own.Reserve) / 4, Math.Min(Alone, Harmless));

        private long Left => Math.Max(0, Free - Unwritten - Own.Margin);

        public long MostFor(in TransactionView transaction)
        {
            var most = Alone;
            var endsLeases = transaction.Transaction?.Then is [Operation.EndLeases or Operation.TrimLease];
            if (IsLow && endsLeases)
            {
                // Nobody paces expiry, so it leaves half of the reserve to the rewrites that give room back.
                most = Math.Clamp((Free - Unwritten - (Own.Reserve / 2)) / 2, 0, most);
            }

            var takesShort = most < Short && (Free - Unwritten > Math.Min(Own.Reserve / 2, ForRewrites)
                || (!endsLeases && Growth.NamesOnlySystemTables(transaction)));
            return takesShort ? Short : most;
        }
    }
}

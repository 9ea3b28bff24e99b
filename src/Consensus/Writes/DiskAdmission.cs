using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Consensus.Writes;

/// <summary>
/// Decides which of the waiting proposals fit into the next entry, given the free disk space. A proposal's cost is
/// estimated when its turn comes, from the rows as they are then. So it waits behind others that need the space, and is
/// rejected only if it does not fit alone.
/// </summary>
/// <param name="self">This node, which leads.</param>
/// <param name="diskSpace">The free space on this node's disk. The argument says whether to measure it again.</param>
/// <param name="majority">
/// The voter whose disk limits a commit: of the majority with the most free space, the one with the least. Null when
/// no voter has reported.
/// </param>
/// <remarks>
/// A cost is the disk space in bytes that applying a transaction needs (<see cref="EntryCost"/>). Even a delete has
/// one, because it copies its rows into the history. There are two limits for costs, both fractions of the free
/// space: a higher one for a single transaction (MaxAlone), and a lower one for all that share an entry (MaxTogether).
/// </remarks>
internal sealed class DiskAdmission(
    string self,
    IStateMachine store,
    Func<bool, DiskSpace> diskSpace,
    Func<(string Node, PeerDiskSpace Room)?> majority
)
{
    /// <summary>A cost that always fits into the reserve of a disk that is not low.</summary>
    private const long AlwaysAllowedBytes = 16 << 20;

    /// <summary>
    /// A write this small is accepted when larger ones are rejected: a lease may hold a lock or a dead service's
    /// address, and a saved position lets history be dropped.
    /// </summary>
    private const long SmallWriteBytes = 4 << 10;

    /// <summary>
    /// Even small writes leave this much free. Without it no file can be rewritten, so no space is reclaimed.
    /// </summary>
    private const long RewriteReserveBytes = 16 << 20;

    /// <summary>The bytes that one transaction may cost now.</summary>
    public long MaxCost => Measure(refresh: true).MaxAlone;

    /// <summary>The bytes that transactions may cost together, by the last measurement; 0 on a low disk.</summary>
    public long MaxCostTogether => Measure(refresh: false) is { IsLow: false } disk ? disk.MaxTogether : 0;

    /// <summary>
    /// Decides on the first proposals. Those that don't fit get a <see cref="PendingProposal.Rejection"/>, and the
    /// others go into the next entry.
    /// </summary>
    /// <param name="waiting">The proposals in their order; at least one.</param>
    /// <param name="isApplied">Whether the rows reflect all earlier entries.</param>
    /// <returns>How many proposals were decided, at least one. The others wait for a later entry.</returns>
    public int Admit(ReadOnlySpan<PendingProposal> waiting, bool isApplied)
    {
        // Fast path: accept the proposals whose worst-case costs fit together, without reading rows.
        var certainToFit = CountCertainToFit(waiting);
        if (certainToFit == waiting.Length)
        {
            return certainToFit;
        }

        try
        {
            // Estimates read the rows. While earlier entries are not applied, the rows are outdated, so estimate only
            // the first proposal. Those that the fast path has accepted still pass.
            return isApplied ? AdmitByCost(waiting) : Math.Max(certainToFit, AdmitByCost(waiting[..1]));
        }
        catch (Exception unread) when (unread is StorageException or ObjectDisposedException or ExpectationException)
        {
            // Let the first proposal pass without an estimate. That is safe for each cause:
            // - StorageException: a real fault of the store shows again when the entry is applied.
            // - ObjectDisposedException: the node is stopping, and applies nothing more.
            // - ExpectationException: the caller has cancelled and reused its buffer, so Proposer skips that proposal.
            return 1;
        }
    }

    // How many of the first proposals fit together even at their worst-case costs; none on a low disk.
    private int CountCertainToFit(ReadOnlySpan<PendingProposal> waiting)
    {
        var disk = Measure(refresh: false);
        var count = 0;
        var worstTotal = 0L;
        while (!disk.IsLow && count < waiting.Length)
        {
            worstTotal += waiting[count].WorstCost;
            if (worstTotal > disk.MaxTogether)
            {
                break;
            }

            count++;
        }

        return count;
    }

    // Estimates the proposals' costs from the rows, in order, until one does not fit beside the earlier ones.
    private int AdmitByCost(ReadOnlySpan<PendingProposal> waiting)
    {
        var disk = Measure(refresh: true);
        using var rows = store.Read();
        // The total cost of the proposals that were accepted so far; null while there are none.
        EntryCost? acceptedCost = null;
        for (var at = 0; at < waiting.Length; at++)
        {
            var transaction = EntryReader.ReadStandalone(waiting[at].Transaction.Span);

            // A low disk accepts nothing that may add data, whatever it costs.
            if (disk.IsLow && Growth.MayGrowUserTables(transaction))
            {
                waiting[at].Rejection = new Proposal.NoSpace(disk.Node, disk.Free, MaxCost: null);
                continue;
            }

            // The first accepted transaction has the limit of one that is alone. Later ones are added to its estimate,
            // and the sum must also stay within the limit for a shared entry.
            var isFirst = acceptedCost is null;
            var maxCost = isFirst
                ? disk.MaxCostFor(transaction)
                : Math.Min(disk.MaxTogether, disk.MaxCostFor(transaction));
            // A rough estimate is faster, because it need not look up each row. A low disk needs the exact one.
            var toleratedOverestimate = disk.IsLow ? 0 : disk.MaxTogether / 4;
            // An estimate stops counting at maxBytes. Later transactions reuse it, so that must cover their limit too.
            var cost =
                acceptedCost
                ?? new EntryCost(rows, maxBytes: Math.Max(maxCost, disk.MaxTogether), slack: toleratedOverestimate);
            cost.Add(transaction);
            if (cost.Bytes <= maxCost)
            {
                acceptedCost = cost;
            }
            else if (isFirst)
            {
                // It does not fit even alone.
                waiting[at].Rejection = new Proposal.NoSpace(disk.Node, disk.Free, maxCost);
            }
            else
            {
                // It may fit alone, so it waits for the next entry.
                return at;
            }
        }

        return waiting.Length;
    }

    /// <summary>
    /// The tighter of this node's disk and the majority's. A follower has the leader's rows, so it needs about the same
    /// working space. Without <paramref name="refresh"/>, it uses the last measurement, and ignores unflushed rows.
    /// </summary>
    private Disk Measure(bool refresh)
    {
        var local = diskSpace(refresh);
        var disk = new Disk(self, local.Free, local, local.IsLow, refresh ? store.UnflushedBytes : 0);
        // No voter has reported its disk.
        if (majority() is not var (peer, peerSpace))
        {
            return disk;
        }

        var isPeerTighter = peerSpace.Free < local.Free || (peerSpace.IsLow && !local.IsLow);
        if (!isPeerTighter)
        {
            return disk;
        }

        return disk with
        {
            Node = peer,
            Free = Math.Min(local.Free, peerSpace.Free),
            IsLow = local.IsLow || peerSpace.IsLow,
        };
    }

    /// <summary>
    /// The disk that an entry must fit on. <c>Node</c>, <c>Free</c> and <c>IsLow</c> describe the tighter disk, and
    /// <c>Local</c> is always this node's. <c>Unwritten</c> is the bytes of rows that are still in memory only.
    /// </summary>
    /// <remarks>
    /// Three amounts are set aside. The examples use these sizes, and no unwritten rows:
    /// <code>
    /// Working   512 MiB   what the store needs to rewrite its files
    /// Reserve  1024 MiB   what is to stay free besides; a disk with less than both together is low
    /// Margin     64 MiB   the part of the reserve that even deletes leave free
    ///
    /// Free       Left   MaxAlone                  MaxTogether
    /// 4160       4096   (4096 - 512) / 2 = 1792   (4096 - 512 - 1024) / 4 = 640
    ///  464, low   400   400 / 8 = 50              16, from AlwaysAllowedBytes
    /// </code>
    /// </remarks>
    private readonly record struct Disk(string Node, long Free, DiskSpace Local, bool IsLow, long Unwritten)
    {
        /// <summary>
        /// The limit for one transaction: half of what is left beyond the working space. On a low disk that can be
        /// nothing, so an eighth of all that is left is always allowed, and deletes can still clear the disk in steps.
        /// </summary>
        public long MaxAlone =>
            Math.Max(Math.Max((Left - Local.Working) / 2, Left / 8), IsLow ? 0 : AlwaysAllowedBytes);

        /// <summary>
        /// The limit for transactions that share an entry: a quarter of what is left beyond the working space and the
        /// reserve, but enough for ordinary writes. It spares the reserve because writes that can wait must not use it,
        /// and followers report their space late.
        /// </summary>
        public long MaxTogether =>
            Math.Max((Left - Local.Working - Local.Reserve) / 4, Math.Min(MaxAlone, AlwaysAllowedBytes));

        /// <summary>The bytes that stay free above the margin, once the rows in memory are flushed.</summary>
        private long Left => Math.Max(0, Free - Unwritten - Local.Margin);

        /// <summary>
        /// The limit for one transaction: <see cref="MaxAlone"/>, lowered for the end of leases on a low disk, and
        /// raised for a small write.
        /// </summary>
        public long MaxCostFor(in TransactionView transaction)
        {
            var maxCost = MaxAlone;
            var endsLeases = transaction.Transaction?.Then is [Operation.EndLeases or Operation.TrimLease];
            if (IsLow && endsLeases)
            {
                // Nothing throttles the expiry of leases, so it could use up all that is left. Each step may use only
                // half of what is free beyond half the reserve, which stays for the rewrites that reclaim space. With
                // 612 MiB free in the example, that is (612 - 1024 / 2) / 2 = 50 MiB, where MaxAlone allows 68.
                maxCost = Math.Clamp((Free - Unwritten - (Local.Reserve / 2)) / 2, 0, maxCost);
            }

            if (maxCost >= SmallWriteBytes)
            {
                return maxCost;
            }

            // The disk is nearly full. A small write passes as long as files can still be rewritten. Below that, only a
            // write to system tables does, unless it ends leases.
            var canRewriteFiles = Free - Unwritten > Math.Min(Local.Reserve / 2, RewriteReserveBytes);
            var allowsSmallWrite = canRewriteFiles || (!endsLeases && Growth.NamesOnlySystemTables(transaction));
            return allowsSmallWrite ? SmallWriteBytes : maxCost;
        }
    }
}

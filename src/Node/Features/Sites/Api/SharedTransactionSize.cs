using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// Rejects a transaction on shared tables if another site has too little disk space to apply it. That site must apply
/// it atomically, so all later writes on the link would be stuck behind it.
/// </summary>
internal static class SharedTransactionSize
{
    /// <summary>
    /// Transactions up to this weight (an estimate of the disk space that they need, in bytes) always pass: a write of
    /// one large row can't be split, and a low disk elsewhere must not stop this site.
    /// </summary>
    /// <remarks>The heaviest single write is a patch, which counts the stored row twice and itself once.</remarks>
    private const long AlwaysAccepted = 3L * Transaction.MaximumComputedValueLength;

    /// <summary>About the length of a tombstone without its key.</summary>
    private const int TombstoneBytes = 64;

    /// <summary>Returns the rejection; null if every site had enough space at its last report.</summary>
    public static Problem? Check(SiteService sites, IRowReader rows, IEnumerable<Table> tables, Transaction transaction)
    {
        var tablesBySite = tables
            .SelectMany(static table => table.Definition.Sites, static (table, site) => (table.Name, Site: site))
            .GroupBy(static one => one.Site, static one => one.Name);
        foreach (var siteTables in tablesBySite)
        {
            // MaxWeight is the heaviest transaction, in bytes, that the site has last reported it can apply.
            if (sites.LinkOf(siteTables.Key)?.MaxWeight is not { } reported)
            {
                continue;
            }

            var maximum = Math.Max(reported, AlwaysAccepted);
            if (
                Exceeds(rows, transaction.Then, siteTables, maximum)
                || Exceeds(rows, transaction.Else, siteTables, maximum)
            )
            {
                return new Problem(
                    ProblemCode.DiskFull,
                    $"the disks of the site {siteTables.Key} can accept a transaction of at most "
                        + $"{ByteSize.Format(maximum)}, including the rows that it replaces, and this one is larger; "
                        + "nothing was done: split it, or give that site's disks more space"
                );
            }
        }

        return null;
    }

    /// <summary>Whether the writes of one branch to these tables weigh more than the maximum.</summary>
    private static bool Exceeds(
        IRowReader rows,
        IEnumerable<Operation> branch,
        IEnumerable<string> tables,
        long maximum
    )
    {
        var writes = branch
            .SelectMany(static one => one.Touches(), static (one, keys) => (Operation: one, Keys: keys))
            .Where(write => write.Keys.Writes && tables.Contains(write.Keys.Table))
            .ToList();

        // Most disks have space for this many rows of the maximum size, and then no row needs to be read.
        var hasOnlySingleRows = writes.TrueForAll(static write => write.Keys.End is null);
        if (hasOnlySingleRows && writes.Count * AlwaysAccepted <= maximum)
        {
            return false;
        }

        // A row that the transaction writes twice is sent only once.
        var distinctWrites = writes.DistinctBy(static write =>
            (write.Keys.Table, Convert.ToHexString(write.Keys.Start.Span), write.Keys.End)
        );
        return distinctWrites.Sum(write => WeightOf(rows, write.Operation, write.Keys)) > maximum;
    }

    /// <summary>
    /// Estimates the disk space that an operation needs at the other site, as <see cref="ChangeChunks"/> will count it:
    /// the new row, which is sent in full, plus the row that it replaces. A deleted row only moves into the history, so
    /// it counts half.
    /// </summary>
    private static long WeightOf(IRowReader rows, Operation operation, TouchedKeys keys)
    {
        if (operation is Operation.DeleteRange range)
        {
            var size = rows.SizeOf(range.Table, new KeyRange(range.Start, range.End));
            return (size.Bytes / 2) + (size.Rows * TombstoneBytes);
        }

        long stored = rows.Get(keys.Table, keys.Start.Span, rows.Position.Revision)?.Value.Length ?? 0;
        return operation switch
        {
            Operation.Delete => stored / 2,
            Operation.Put put => stored + put.Value.Length,
            // The other writes compute the new row from the stored one, so that counts twice.
            Operation.Patch patch => (2 * stored) + patch.Value.Length,
            _ => 2 * stored,
        };
    }
}

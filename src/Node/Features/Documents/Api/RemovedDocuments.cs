using System.Text;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Replication.Sites;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// Completes the removal of a shared document, on the leader. A removal deletes only the rows that its site has, and
/// what editors have meanwhile written at another site may hold the whole text. So those rows are deleted on arrival.
/// </summary>
internal sealed class RemovedDocuments(NodeServices node)
{
    /// <summary>A new leader looks at so many earlier revisions, which the last one may not have reached.</summary>
    private const long RepeatedRevisions = 1000;

    /// <summary>A pass ends with the transaction that brings it to this many rows.</summary>
    private const int RowsPerPass = 10_000;

    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(1);

    /// <summary>Follows the change log until the leadership ends.</summary>
    public async Task RunAsync(CancellationToken leadershipEnded)
    {
        var next = node.Store.Applied.Revision - RepeatedRevisions;
        while (!leadershipEnded.IsCancellationRequested)
        {
            var late = new List<(DocumentName Document, string Id)>();
            var end = FindLateRows(next, late);
            next = await DeleteAsync(late) ? end : next;
            await Task.Delay(_interval, node.Time, leadershipEnded)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    /// <summary>
    /// Whether one transaction has deleted a document's rows and left the marker. A marker beside the rows only closes
    /// the document.
    /// </summary>
    private static bool WasRemovedBefore(IRowReader rows, DocumentName document, long revision)
    {
        var keys = KeyRange.Prefix(document.Prefix());
        return rows.Get(document.Table, document.KeyOf(DocumentRow.RemovedId), rows.Position.Revision) is { } marker
            && marker.Revision < revision
            && marker.Revision > rows.OldestRevision
            && !rows.Range(document.Table, keys, marker.Revision).Skip(1).Any()
            && rows.Range(document.Table, keys, marker.Revision - 1).Any();
    }

    /// <returns>The revision at which to continue.</returns>
    private long FindLateRows(long from, List<(DocumentName, string)> late)
    {
        using var rows = node.Store.Read();
        if (from > rows.Position.Revision || OwnSite.Read(rows) is not { } self)
        {
            return rows.Position.Revision + 1;
        }

        using var change = rows.Changes(new ChangePosition(Math.Max(from, Math.Max(1, rows.OldestRevision))));
        change.ShowsRanges = true;
        while (change.NextTransaction())
        {
            while (change.NextChange())
            {
                if (FindLateRow(rows, change, self.Name) is { } row)
                {
                    late.Add(row);
                }
            }

            if (late.Count >= RowsPerPass)
            {
                return change.Revision + 1;
            }
        }

        return rows.Position.Revision + 1;
    }

    private (DocumentName, string)? FindLateRow(IRowReader rows, IChangeIterator change, string self)
    {
        var at = change.Kind == ChangeOperation.Insert && change.Table[0] != '$' ? change.Key.LastIndexOf("#"u8) : -1;
        if (at < 0)
        {
            return null;
        }

        var table = Encoding.UTF8.GetString(change.Table);
        var document = new DocumentName(table, Encoding.UTF8.GetString(change.Key[..at]));
        var isLate =
            WasRemovedBefore(rows, document, change.Revision)
            && (change.ReadSite() ?? self) != self
            && DocumentRequests.CheckTable(document, node.Definitions.Find(rows, table, rows.Position.Revision)) is null
            && rows.Get(table, change.Key, rows.Position.Revision) is { } row
            && DocumentRow.Read(row.Value) is not null;
        return isLate ? (document, Encoding.UTF8.GetString(change.Key[(at + 1)..])) : null;
    }

    /// <returns>False if a write has to be repeated.</returns>
    private async Task<bool> DeleteAsync(List<(DocumentName Document, string Id)> late)
    {
        foreach (var document in late.GroupBy(static row => row.Document, static row => row.Id))
        {
            foreach (var ids in document.Chunk(FoldPlan.MaximumRemoved))
            {
                // Once the marker is gone, the name belongs to a new document.
                var write = new RoomWrite { Witness = DocumentRow.RemovedId };
                write.Removed.AddRange(ids);
                var change = new DocumentWrite(document.Key, write);
                using var deadline = Deadline.Start(node.Options.Wait, node.Time);
                var decision = await Proposals.DecideAsync(new InternalRequest(node), change, key: null, deadline);
                if (decision.Proposal is not (null or Proposal.Done))
                {
                    return false;
                }
            }
        }

        return true;
    }
}

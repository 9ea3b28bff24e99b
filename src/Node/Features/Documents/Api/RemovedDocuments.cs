using System.Text;
using RaftCluster.Node.Api;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Core.Identity;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Documents;

/// <summary>
/// Completes the removal of Yjs documents in tables that several sites share. It runs on the leader, follows the change
/// log, and deletes the late rows: those that arrive from another site after their document was removed.
/// </summary>
/// <remarks>
/// A document's rows have the keys <c>name#id</c>. An app removes it with one transaction that deletes all those rows
/// and writes the marker row <c>name#removed</c>. Suppose that happens at site A, while an editor at site B still
/// writes a row. A's transaction can't delete that row, which may hold the whole text, so it is deleted on arrival.
/// </remarks>
internal sealed class RemovedDocuments(NodeServices node)
{
    /// <summary>
    /// A new leader starts this far back, because the former one may not have checked these revisions.
    /// </summary>
    private const long RepeatedRevisions = 1000;

    /// <summary>A pass ends with the transaction that brings it to this many rows.</summary>
    private const int RowsPerPass = 10_000;

    private static readonly TimeSpan _interval = TimeSpan.FromSeconds(1);

    /// <summary>Follows the change log until the leadership ends.</summary>
    public async Task RunAsync(CancellationToken leadershipEnded)
    {
        long next;
        using (var rows = node.Store.Read())
        {
            next = rows.Gaps.Back(rows.Position.Revision, RepeatedRevisions);
        }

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
    /// Whether the document was removed before a revision: the transaction that wrote its marker also deleted all other
    /// rows. A marker that was written beside the rows only closes the document, whose rows must stay.
    /// </summary>
    private static bool WasRemovedBefore(IRowReader rows, DocumentName document, long revision)
    {
        var keys = KeyRange.Prefix(document.Prefix());
        var marker = rows.Get(document.Table, document.KeyOf(DocumentRow.RemovedId), rows.Position.Revision);
        if (marker is null || marker.Revision >= revision)
        {
            return false;
        }

        // Without the history from before the marker, a removal can't be proved.
        if (marker.Revision <= rows.OldestRevision)
        {
            return false;
        }

        var leftOnlyMarker = !rows.Range(document.Table, keys, marker.Revision).Skip(1).Any();
        return leftOnlyMarker && rows.Range(document.Table, keys, marker.Revision - 1).Any();
    }

    /// <returns>The revision at which to continue.</returns>
    private long FindLateRows(long from, List<(DocumentName, string)> late)
    {
        using var rows = node.Store.Read();

        // Nothing is late without new revisions, or in a cluster that is not a site.
        if (from > rows.Position.Revision || OwnSite.Read(rows) is not { } self)
        {
            return rows.Position.Revision + 1;
        }

        using var change = rows.Changes(new ChangePosition(Math.Max(from, Math.Max(1, rows.OldestRevision))));

        // Only inserts matter, so a removed range need not be expanded into its rows.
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
        // Only an insert into a user's table, with a key of the form name#id, can be a new row of a document.
        var at = change.Kind == ChangeOperation.Insert && change.Table[0] != '$' ? change.Key.LastIndexOf("#"u8) : -1;
        if (at < 0)
        {
            return null;
        }

        var table = Encoding.UTF8.GetString(change.Table);
        var document = new DocumentName(table, Encoding.UTF8.GetString(change.Key[..at]));

        // Delete only a row from another site that still exists and has Yjs updates, in a table fit for documents.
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
                // The deletes apply only while the marker exists (the witness). Without it, the name may belong to a
                // new document.
                var write = new RoomWrite { Witness = DocumentRow.RemovedId };
                write.Removed.AddRange(ids);
                var change = new DocumentWrite(document.Key, write);
                using var deadline = Deadline.Start(node.Options.Wait, node.Time);
                var decision = await Proposals.DecideAsync(new InternalRequest(node), change, key: null, deadline);

                // Null means that the write was rejected before it was proposed, and repeating it would not help.
                if (decision.Proposal is not (null or Proposal.Done))
                {
                    return false;
                }
            }
        }

        return true;
    }
}

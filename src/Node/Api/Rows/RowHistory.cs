using System.Text;
using RaftCluster.Node.Core.Changes;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// Lists a page of a row's versions and deletes, newest first. It steps from each to the revision before it, so its
/// cost does not depend on the changes of other rows.
/// </summary>
internal sealed class RowHistory(string table, byte[] key, int limit) : Lookup
{
    /// <summary>A page is read without a pause and sent from memory, so it is short whatever the limit.</summary>
    public const int MaxVersions = 100;

    /// <summary>A page ends after so many bytes of values and of the change log.</summary>
    private const int MaxPageBytes = 256 << 10;

    public override Problem? Authorize(RequestContext request, Caller caller) =>
        RequestAccess.HidesPasswords(request, table)
            ? null
            : RequestAccess.CheckKeys(request, TouchedKeys.Row(table, key, writes: false));

    protected override Result Find(RequestContext request, IRowReader view, long revision)
    {
        // A page may begin with the delete by which the table was dropped, before it was created again.
        var (tables, newest) = (request.Node.Definitions, view.Position.Revision);
        if ((tables.Find(view, table, revision) ?? tables.Find(view, table, newest)) is not { } found)
        {
            return new Result.Rejected(TableChecks.Absent(table) with { Revision = newest });
        }

        if (found.Definition.Leaderless is not null)
        {
            return new Result.Rejected(
                Problem.Malformed(
                    "table",
                    $"table {table} is leaderless and has no history: it keeps only the newest version of each row"
                )
            );
        }

        var (shaper, name) = (new RowShaper(tables), Encoding.UTF8.GetBytes(table));
        List<HistoryItem> versions = [];
        var page = new HistoryListed(newest, revision, view.OldestRevision, versions, IsJson: !found.IsOpaque);
        var bytes = 0L;
        foreach (var (written, row) in Walk(view, revision))
        {
            if (versions.Count == Math.Min(limit, MaxVersions) || bytes >= MaxPageBytes)
            {
                return page with { Next = Math.Max(written, view.OldestRevision) };
            }

            var item = new HistoryItem(written, shaper.Shape(view, name, written, row));
            bytes += item.Row?.Value.Length ?? 0;

            // The version that was current at the oldest revision may be older, and the change log then lacks it.
            if (written >= view.OldestRevision)
            {
                using var changes = view.Changes(new ChangePosition(written));
                changes.ShowsRanges = true;
                Expect.That(changes.NextTransaction(), "the change log has every revision from the oldest on");
                item = item with { Time = changes.Time, HasExpired = row is null && Expires(changes, name) };
                bytes += changes.Length;
            }

            versions.Add(item);
        }

        return page;
    }

    /// <summary>Whether the iterator's transaction deletes the row because it has expired.</summary>
    private bool Expires(IChangeIterator changes, byte[] name)
    {
        while (changes.NextChange())
        {
            if (
                changes.ExactKind == ChangeOperation.Expire
                && changes.Key.SequenceEqual(key)
                && changes.Table.SequenceEqual(name)
            )
            {
                return true;
            }
        }

        return false;
    }

    /// <summary>The changes up to a revision, newest first. A delete has no row.</summary>
    private IEnumerable<(long Revision, Row? Row)> Walk(IRowReader view, long revision)
    {
        while (revision >= Math.Max(1, view.OldestRevision))
        {
            var row = view.Get(table, key, revision);
            var written = row?.Revision ?? view.RemovedAt(table, key, revision);
            if (written == 0)
            {
                yield break;
            }

            yield return (written, row);
            revision = written - 1;
        }
    }
}

/// <summary>One change of a row.</summary>
/// <param name="Row">What it wrote, with the columns that the table had then; null for a delete.</param>
internal sealed record HistoryItem(long Revision, Row? Row)
{
    /// <summary>In microseconds since 1970; null if it was compacted.</summary>
    public long? Time { get; init; }

    public bool HasExpired { get; init; }
}

/// <summary>A page of a row's history, up to the revision <paramref name="At"/>.</summary>
internal sealed record HistoryListed(
    long Revision,
    long At,
    long OldestRevision,
    IReadOnlyList<HistoryItem> Items,
    bool IsJson
) : Result
{
    /// <summary>The revision up to which the next page is read; null on the last page.</summary>
    public long? Next { get; init; }
}

using System.Text.Json;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Sites;

/// <summary>Checks what another site tells before it gets into the log, where every replica must be able to apply it.</summary>
internal static class HeardChanges
{
    /// <summary>How far another site's times may be ahead: its writes would win for as long.</summary>
    public static readonly TimeSpan MostAhead = TimeSpan.FromSeconds(60);

    /// <summary>Reads one change of a row.</summary>
    /// <param name="change">The change.</param>
    /// <param name="table">Its table, as it is defined here.</param>
    /// <param name="now">This cluster's clock, in microseconds since 1970.</param>
    /// <exception cref="LinkFault">It can't be a row of that table, or its time is too far ahead.</exception>
    /// <exception cref="InvariantException">Its record can't be read.</exception>
    /// <exception cref="JsonException">Its value is no JSON.</exception>
    public static SharedRecord Check(in SiteChange change, Table table, long now)
    {
        var record = SharedRecord.Read(change.Record);
        var row = record.Versions;
        if (change.Kind == SiteChangeKind.Forget || record.Key.Length is 0 or > FieldLimits.MaximumKeyLength || row.Versions.Length is 0 or > byte.MaxValue
            || row.Seen.Has(Stamp.At(1, SharedRecord.Unstamped)) || record.IsWrite
            || (row.Merged is not null && table.Definition.Conflicts != ConflictRule.Merge))
        {
            throw new LinkFault(LinkReason.Malformed, $"it tells of a row of {change.Table} that can't be one");
        }

        if ((SharedRows.LatestIn(row.Seen) - now) / 1_000_000 is var ahead && ahead > MostAhead.TotalSeconds)
        {
            throw new LinkFault(
                LinkReason.Clock, $"it has a write of {change.Table} whose time is {ahead} s ahead: a clock is wrong, or was. The link goes on when that time has come");
        }

        foreach (var version in row.Versions)
        {
            var json = new Utf8JsonReader(version.Content.Span);
            while (!version.IsDelete && json.Read())
            {
                // Merging by columns reads the names, and must not fail then.
                _ = table.Definition.Conflicts == ConflictRule.Merge && json.TokenType == JsonTokenType.PropertyName ? json.GetString() : null;
            }
        }

        return record;
    }

    /// <summary>Whether a change would add anything to the rows here. With three sites or more, each change comes by several links.</summary>
    public static bool IsNew(IRowReader rows, Table table, SiteChangeKind kind, SharedRecord theirs)
    {
        if (kind == SiteChangeKind.Lost)
        {
            return rows.Get(SystemTables.Conflicts, SharedRows.LostKey(table.Name, theirs.Key.Span, theirs.Versions.Newest!.Stamp), rows.Position.Revision) is null;
        }

        var mine = SharedRows.Read(rows, table.Name, theirs.Key, rows.Position.Revision, table.Definition.Sharing.Base).Versions;
        return !mine.Seen.Covers(theirs.Versions.Seen) || !mine.Merge(theirs.Versions).IsSame(mine);
    }
}

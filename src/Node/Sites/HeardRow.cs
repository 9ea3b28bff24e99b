using System.Text.Json;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Sites;

namespace RaftCluster.Node.Sites;

/// <summary>A row as another site tells it. Once it is in the log every replica must be able to apply it, so it is looked at before that.</summary>
internal static class HeardRow
{
    /// <summary>Merges it into the row here.</summary>
    /// <param name="change">The row.</param>
    /// <param name="shared">The tables that the site shares with this one.</param>
    /// <exception cref="InvalidOperationException">It is of another table, or none that can be a row.</exception>
    /// <exception cref="InvariantException">Its record can't be read.</exception>
    /// <exception cref="JsonException">Its value is no JSON.</exception>
    public static Operation Merge(in SharedChange change, ICollection<string> shared)
    {
        if (!shared.Contains(change.Table))
        {
            throw new InvalidOperationException($"it tells of rows of {change.Table}, which it does not share");
        }

        var record = SharedRecord.Read(change.Record);
        if (record.Key.Length is 0 or > FieldLimits.MaximumKeyLength || record.Versions.Versions.IsEmpty
            || record.Versions.Versions.Any(static version => version.Stamp.Origin == SharedRecord.Unstamped))
        {
            throw new InvalidOperationException($"it tells of a row of {change.Table} that can't be one");
        }

        foreach (var version in record.Versions.Versions.Where(static version => !version.IsDelete))
        {
            Check(version.Content.Span);
        }

        return new Operation.MergeRow(change.Table, change.Record);
    }

    private static void Check(ReadOnlySpan<byte> json)
    {
        var reader = new Utf8JsonReader(json);
        while (reader.Read())
        {
        }
    }
}

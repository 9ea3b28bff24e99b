using RaftCluster.StateMachine.Copies;
using RaftCluster.StateMachine.Versions;

namespace RaftCluster.Node.Leaderless;

/// <summary>
/// Gives the versions of a row another expiry. They keep their stamps, so every write or delete that replaces one of
/// them replaces it with its new expiry too.
/// </summary>
internal static class ExpiryMove
{
    /// <summary>Makes the row's new record.</summary>
    /// <param name="rule">How the table keeps its rows.</param>
    /// <param name="row">The row.</param>
    /// <param name="ttlMs">How long it is to be there from now on; 0 for ever.</param>
    /// <param name="clock">The times of writes.</param>
    /// <param name="now">A time at which the row is there.</param>
    public static byte[] Make(ConflictRule rule, RowVersions row, long ttlMs, CopyClock clock, long now)
    {
        if (row.Merged is { } merged)
        {
            return CopyRecord.Encode(RowVersions.Of(MergedCopy.Change(MergedCopy.At(merged, now), Move)));
        }

        var moved = row.Versions.Select(version => Tombstones.IsLive(version, now)
            ? version with { Content = Move(version.Stamp, CopyValue.Read(version.Content)).Encode() }
            : version);
        return rule == ConflictRule.Newest
            ? CopyRecord.Encode(moved.First())
            : CopyRecord.Encode(RowVersions.Of(row.Seen, moved));

        CopyValue Move(Stamp stamp, CopyValue content) =>
            content.Until(
                ttlMs == 0 ? null : now + (1000 * ttlMs), stamp.Time) with
            { Moved = clock.Next(Math.Max(content.Moved, stamp.Time)) };
    }
}

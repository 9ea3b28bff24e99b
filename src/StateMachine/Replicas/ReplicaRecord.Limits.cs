using RaftCluster.StateMachine.Versions;

namespace RaftCluster.StateMachine.Replicas;

// A record is the stored form of one row of a table without a leader. This part has the limits on its size, which
// only a client's write must obey. A merge between replicas can't be rejected, so it may take a row beyond them.
// An origin is a writer's id. A row's version vector (Seen) has an entry for each origin that has written the row.
public static partial class ReplicaRecord
{
    /// <summary>
    /// The maximum length that a write may give a record. The merge of several such records still fits into one message
    /// between replicas.
    /// </summary>
    public const int MaxBytes = 10 << 20;

    /// <summary>The maximum number of columns, including removed ones, of a row that is merged by column.</summary>
    public const int MaxColumns = 1000;

    /// <summary>The maximum length of such a column's name, in characters.</summary>
    public const int MaxColumnNameLength = 1000;

    /// <summary>The maximum number of origins (writer ids) that a put or a patch may give a row.</summary>
    public const int MaxOrigins = 400;

    /// <summary>
    /// The limit of origins for a delete, which must still work on a row that has the maximum. It stays below the 1,000
    /// that a context token holds.
    /// </summary>
    private const int MaxOriginsOfDelete = 2 * MaxOrigins;

    /// <summary>Encodes a row that a write has changed. <paramref name="before"/> is the row that it found.</summary>
    /// <returns>Null if it has grown beyond a limit.</returns>
    public static byte[]? EncodeWithinLimits(RowVersions row, RowVersions before, bool isDelete = false)
    {
        if (row.Seen.Origins.Length > AllowedOrigins(before, isDelete) || ExceedsColumnLimits(row, before))
        {
            return null;
        }

        // Merges may have taken the row beyond the limit. It can then still be written, as long as it does not grow.
        var record = Encode(row);
        return record.Length <= MaxBytes || record.Length <= Encode(before).Length ? record : null;
    }

    /// <summary>
    /// How many origins a row may have after a write. A write adds its own origin, and those in the context token that
    /// its client sends. So that a single token can't use up the limit, a write may take the row only to half of it,
    /// and beyond that add one. A row with 10 origins may grow to 200, one with 250 to 251, and one with 400 only by a
    /// delete.
    /// </summary>
    private static int AllowedOrigins(RowVersions before, bool isDelete)
    {
        var limit = isDelete ? MaxOriginsOfDelete : MaxOrigins;
        return Math.Max(MaxOrigins / 2, Math.Min(before.Seen.Origins.Length + 1, limit));
    }

    private static bool ExceedsColumnLimits(RowVersions row, RowVersions before)
    {
        if (row.Merged is not { Columns: var columns })
        {
            return false;
        }

        // A row that merges have taken beyond the limit may keep its number of columns.
        var allowedColumns = Math.Max(MaxColumns, before.Merged?.Columns.Count ?? 0);
        return columns.Count > allowedColumns || columns.Keys.Any(static name => name.Length > MaxColumnNameLength);
    }
}

using System.Collections.Immutable;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Changes;

/// <summary>Which versions of a changed row a reader takes from <see cref="CachedChanges"/>.</summary>
internal enum CachedRows
{
    None,
    After,
    BeforeAndAfter,
}

/// <summary>A change of one row.</summary>
/// <param name="Table">The name of the row's table, in UTF-8.</param>
/// <param name="Before">Null for an insert, if no reader wants it, or if a compaction has dropped it.</param>
/// <param name="After">Null for a delete.</param>
internal sealed record CachedChange(
    long Revision,
    ChangeOperation Kind,
    byte[] Table,
    byte[] Key,
    Row? Before,
    Row? After
);

/// <summary>
/// The changes of a recent transaction with their rows, which the hub has read from the store once for several
/// readers. Immutable.
/// </summary>
/// <param name="Length">About how many bytes of memory they take.</param>
internal sealed record CachedChanges(ImmutableArray<CachedChange> Changes, long Length)
{
    /// <summary>The hub's thread serves their readers, so a larger transaction would delay all other readers.</summary>
    private const int MaxBytes = 256 << 10;

    /// <summary>The same limit for the transaction's record in the change log, which has no values.</summary>
    private const int MaxRecordBytes = 16 << 10;

    /// <summary>The memory of a change's objects.</summary>
    private const int Overhead = 384;

    /// <summary>Reads the changes of the iterator's transaction that any of the readers wants.</summary>
    /// <returns>Null if they are too large.</returns>
    public static CachedChanges? Read(IChangeIterator iterator, List<Subscriber> readers)
    {
        if (iterator.Length > MaxRecordBytes)
        {
            return null;
        }

        var needsBefore = readers.Exists(static reader => reader.CachedRows == CachedRows.BeforeAndAfter);
        var changes = new List<CachedChange>(capacity: 1);
        var length = 0L;
        iterator.Rewind();
        while (length <= MaxBytes && iterator.NextChange())
        {
            if (IsWanted(iterator, readers))
            {
                var (before, after) = (needsBefore ? iterator.ReadBefore() : null, iterator.ReadAfter());
                var (table, key) = (iterator.Table.ToArray(), iterator.Key.ToArray());
                changes.Add(new CachedChange(iterator.Revision, iterator.Kind, table, key, before, after));
                length += Overhead + key.Length + LengthOf(before) + LengthOf(after);
            }
        }

        return length <= MaxBytes ? new CachedChanges([.. changes], length) : null;
    }

    private static bool IsWanted(IChangeIterator change, List<Subscriber> readers)
    {
        foreach (var reader in readers)
        {
            if (reader.Filter.Wants(change.Kind, change.Table, change.Key))
            {
                return true;
            }
        }

        return false;
    }

    private static long LengthOf(Row? row) => row is null ? 0 : row.Key.Length + row.Value.Length;
}

using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Maps the keys of a table without a leader to partitions. A placed table has many partitions; a table that all voters
/// store has one, whose id is the table's id. That is the revision that created the table (<c>Created</c>).
/// </summary>
internal static class Partitions
{
    /// <summary>How many partitions a placed table has; 0 for a table that all voters store.</summary>
    public static int CountOf(Table table) => table.Definition.Leaderless!.Partitions;

    /// <summary>Whether a table is placed: each row is stored on only some of the members.</summary>
    public static bool IsPlaced(Table table) => CountOf(table) > 0;

    public static IEnumerable<long> Of(Table table) =>
        IsPlaced(table)
            ? Enumerable.Range(0, CountOf(table)).Select(number => StorageKeys.Partition(table.Created, number))
            : [table.Created];

    public static long Of(Table table, ReadOnlySpan<byte> key) =>
        IsPlaced(table)
            ? StorageKeys.Partition(table.Created, StorageKeys.NumberOf(key, CountOf(table)))
            : table.Created;

    /// <summary>A row's storage key: its partition's id, followed by its key.</summary>
    public static byte[] StorageKeyOf(Table table, ReadOnlySpan<byte> key) => StorageKeys.Of(Of(table, key), key);

    /// <summary>
    /// Replaces the id at the start of a storage key with <paramref name="partition"/>. Given a table's id instead, it
    /// returns the key that the row would have if the table were not placed.
    /// </summary>
    public static byte[] WithPartition(long partition, byte[] storageKey) =>
        StorageKeys.Of(partition, storageKey.AsSpan(StorageKeys.PrefixLength));
}

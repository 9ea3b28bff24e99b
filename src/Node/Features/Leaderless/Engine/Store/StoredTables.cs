using System.Buffers.Binary;
using System.Collections.Immutable;
using RaftCluster.StateMachine.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>How far reads can trust a node's replica of a table.</summary>
internal enum Completeness : byte
{
    /// <summary>
    /// It may have lost writes that it acknowledged. It accepts writes, but counts for no read until the others have
    /// refilled it.
    /// </summary>
    Incomplete = 0,

    /// <summary>
    /// The replica of a node that was or is a learner. It has lost nothing, but received no writes while it had no
    /// vote. It counts for a read that needs a majority, because that includes another replica with those writes, but
    /// not for a smaller read. Nor does it count among the replicas from which an incomplete one must be refilled.
    /// </summary>
    Newcomer = 1,

    /// <summary>It has every write that it acknowledged.</summary>
    Complete = 2,
}

/// <summary>
/// The tables that this node's replica stores, with the completeness of each. A table's id is the revision that created
/// it.
/// </summary>
internal sealed record StoredTables(ImmutableSortedDictionary<long, Completeness> States)
{
    private const int BytesPerTable = sizeof(long) + sizeof(byte);

    public static StoredTables None { get; } = new(ImmutableSortedDictionary<long, Completeness>.Empty);

    public bool Has(long table) => States.ContainsKey(table);

    /// <summary>
    /// How far reads can trust a partition. A table that all voters store is a single partition with the table's id,
    /// and is incomplete if it is not stored here. A placed table has many partitions, which always report complete.
    /// Readers instead check that the response comes from the very disk to which the partition is assigned.
    /// </summary>
    public Completeness CompletenessOf(long partition)
    {
#if CHAOS
        if (StateMachine.Mutant.Is(StateMachine.Mutant.IncompleteCopyResponses))
        {
            return Completeness.Complete;
        }

#endif
        return StorageKeys.IsPlaced(partition) ? Completeness.Complete : States.GetValueOrDefault(partition);
    }

    public StoredTables With(long table, Completeness completeness) => new(States.SetItem(table, completeness));

    public StoredTables Without(long table) => new(States.Remove(table));

    /// <summary>Writes them: <c>(table:i64, completeness:u8) × n</c>.</summary>
    public byte[] Encode()
    {
        var bytes = new byte[BytesPerTable * States.Count];
        var rest = bytes.AsSpan();
        foreach (var (table, completeness) in States)
        {
            BinaryPrimitives.WriteInt64LittleEndian(rest, table);
            rest[sizeof(long)] = (byte)completeness;
            rest = rest[BytesPerTable..];
        }

        return bytes;
    }

    public static StoredTables Read(ReadOnlySpan<byte> bytes)
    {
        var tables = None;
        for (; bytes.Length >= BytesPerTable; bytes = bytes[BytesPerTable..])
        {
            tables = tables.With(BinaryPrimitives.ReadInt64LittleEndian(bytes), (Completeness)bytes[sizeof(long)]);
        }

        return tables;
    }
}

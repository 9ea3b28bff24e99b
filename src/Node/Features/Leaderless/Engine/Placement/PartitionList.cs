using System.Buffers;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Replicas;
using RaftCluster.StateMachine.Storage.Replicas;

namespace RaftCluster.Node.Features.Leaderless;

/// <summary>
/// Encodes and serves <see cref="ReplicaRequestKind.List"/>, which <see cref="PlacedPage"/> sends for a range read of a
/// placed table. Such a table spreads its keys over partitions by their hash, so a replica reads the range in each
/// requested partition, and merges the rows in key order. The storage keys in the response start with the table's id
/// instead of a partition's, as in a table that all voters store. So range reads and backups treat both kinds of tables
/// alike.
/// </summary>
/// <remarks>
/// A storage key is an id followed by the row's key. <see cref="Partitions.WithPartition"/> replaces that id: with a
/// partition's id to get the key that is stored, or with the table's id to get the key that callers see.
/// </remarks>
internal static class PartitionList
{
    private const int BitmapOffset = 1;
    private const int BitmapLength = StorageKeys.MaxPartitions / 8;
    private const int RangeEndOffset = BitmapOffset + BitmapLength;

    /// <summary>
    /// Builds the request for the partitions with the given numbers. Its key is the range's start. Its payload, in the
    /// field <c>Record</c>, is <c>descending:u8, a bit for each partition, the range's end</c>.
    /// </summary>
    public static ReplicaRequest Request(StorageKeyRange range, IEnumerable<int> numbers)
    {
        var bitmap = new byte[BitmapLength];
        foreach (var number in numbers)
        {
            bitmap[number / 8] |= (byte)(1 << (number % 8));
        }

        // The key names a partition, so that the receiver treats the table as placed. Any partition would do.
        var anyPartition = StorageKeys.Partition(StorageKeys.TableOf(range.From), number: 0);
        var first = Partitions.WithPartition(anyPartition, range.From);
        return new ReplicaRequest(
            ReplicaRequestKind.List,
            first,
            Argument: 0, // Unused for this kind of request.
            Record: (byte[])[range.Descending ? (byte)1 : (byte)0, .. bitmap, .. range.To]
        );
    }

    /// <summary>
    /// Serves the request. The response is <c>complete:u8</c>, followed by rows in the format of a backup.
    /// </summary>
    public static ReplicaResponse Respond(LocalReplica replica, in ReplicaRequest request)
    {
        var table = StorageKeys.TableOf(request.StorageKey);
        var (range, numbers) = ReadRequest(table, request);

        // The same key range in each requested partition. ReadByKey merges them in the order of the rows' keys.
        var ranges = numbers
            .Select(number => WithinPartition(StorageKeys.Partition(table, number), range))
            .Select(part => (part.From, part.To));
        var rows = replica.ReadByKey([.. ranges], ReplicaPage.MaxRows, ReplicaPage.MaxBytes, range.Descending);
        return WriteResponse(table, new ReplicaPage(range, rows));
    }

    /// <summary>Decodes a response. If it is not complete, the page ends at its last row.</summary>
    public static ReplicaPage Read(StorageKeyRange range, ReplicaResponse response)
    {
        var isComplete = response.Record.Span[0] == 1;
        var rows = new List<StoredReplicaRow>();
        for (var rest = response.Record.Span[1..]; ReplicaDump.ReadNext(ref rest) is { } row; )
        {
            rows.Add(row);
        }

        return new ReplicaPage(isComplete ? range : range.UpTo(rows[^1].StorageKey), rows);
    }

    /// <summary>
    /// Serves <see cref="ReplicaRequestKind.Conflicts"/> for all partitions of a table: returns the first keys, from a
    /// storage key on, whose rows have several versions. Any partition may have all of them, so it takes a full page
    /// from each, and keeps the smallest keys.
    /// </summary>
    public static IEnumerable<byte[]> FindConflicts(LocalReplica replica, byte[] from, int partitions)
    {
        var table = StorageKeys.TableOf(from);
        var range = StorageKeyRange.Of(table) with { From = Partitions.WithPartition(table, from) };
        return Enumerable
            .Range(0, partitions)
            .SelectMany(number =>
                replica.Conflicts.FindFirst(
                    replica,
                    WithinPartition(StorageKeys.Partition(table, number), range),
                    ReplicaPage.MaxRows
                )
            )
            .Select(storageKey => Partitions.WithPartition(table, storageKey))
            .Order(KeysByBytes.Instance)
            .Take(ReplicaPage.MaxRows);
    }

    /// <summary>Decodes what <see cref="Request"/> wrote. An empty range needs no partitions.</summary>
    private static (StorageKeyRange Range, IEnumerable<int> Numbers) ReadRequest(long table, in ReplicaRequest request)
    {
        var payload = request.Record.ToArray();
        var range = new StorageKeyRange(
            From: Partitions.WithPartition(table, request.StorageKey),
            To: payload[RangeEndOffset..],
            Descending: payload[0] == 1
        );
        return (range, Enumerable.Range(0, range.IsEmpty ? 0 : StorageKeys.MaxPartitions).Where(IsRequested));

        bool IsRequested(int number) => (payload[BitmapOffset + (number / 8)] & (1 << (number % 8))) != 0;
    }

    private static ReplicaResponse WriteResponse(long table, ReplicaPage page)
    {
        var output = new ArrayBufferWriter<byte>();

        // A page that has reached a limit may be followed by more rows.
        var isComplete = page.Rows.Count < ReplicaPage.MaxRows && page.Bytes < ReplicaPage.MaxBytes;
        output.Write([isComplete ? (byte)1 : (byte)0]);
        foreach (var row in page.Rows)
        {
            ReplicaDump.Write(output, row with { StorageKey = Partitions.WithPartition(table, row.StorageKey) });
        }

        return ReplicaResponse.WithRecord(output.WrittenMemory);
    }

    /// <summary>
    /// Converts a key range of a table to the same range within one of its partitions. A range to the table's end has
    /// the next table's id as its end, which becomes the partition's end.
    /// </summary>
    private static StorageKeyRange WithinPartition(long partition, StorageKeyRange range) =>
        range with
        {
            From = Partitions.WithPartition(partition, range.From),
            To =
                StorageKeys.TableOf(range.To) == StorageKeys.TableOf(partition)
                    ? Partitions.WithPartition(partition, range.To)
                    : StorageKeyRange.Of(partition).To,
        };
}

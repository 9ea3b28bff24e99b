using System.Buffers;
using RaftCluster.StateMachine.Copies;
using RaftCluster.StateMachine.Storage.Copies;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// Encodes and serves <see cref="ReplicaRequestKind.List"/>, which reads a key range across several partitions of one
/// replica, in key order. The storage keys in the response start with the table's id instead of a partition's, as in a
/// table that all voters store. So range reads and backups treat both kinds of tables alike.
/// </summary>
internal static class PartitionList
{
    private const int SetLength = StorageKeys.MaxPartitions / 8;

    /// <summary>
    /// Builds the request for the partitions with the given numbers. Its payload is <c>descending:u8, a bit for each
    /// partition, the range's end</c>.
    /// </summary>
    public static CopyRequest Request(PlaceRange range, IEnumerable<int> numbers)
    {
        var set = new byte[SetLength];
        foreach (var number in numbers)
        {
            set[number / 8] |= (byte)(1 << (number % 8));
        }

        // The key names a partition, so that the receiver treats the table as placed.
        var first = Partitions.In(StorageKeys.Partition(StorageKeys.TableOf(range.From), 0), range.From);
        return new CopyRequest(
            ReplicaRequestKind.List,
            first,
            0,
            (byte[])[range.Descending ? (byte)1 : (byte)0, .. set, .. range.To]
        );
    }

    /// <summary>
    /// Serves the request. The response is <c>complete:u8</c>, followed by rows in the format of a backup.
    /// </summary>
    public static CopyAnswer Respond(LocalReplica replica, in CopyRequest request)
    {
        var table = StorageKeys.TableOf(request.StorageKey);
        var payload = request.Record.ToArray();
        var range = new PlaceRange(
            Partitions.In(table, request.StorageKey),
            payload[(1 + SetLength)..],
            payload[0] == 1
        );
        var ranges = Enumerable
            .Range(0, range.IsEmpty ? 0 : StorageKeys.MaxPartitions)
            .Where(number => (payload[1 + (number / 8)] & (1 << (number % 8))) != 0)
            .Select(number => In(StorageKeys.Partition(table, number), range))
            .Select(part => (part.From, part.To));
        var page = new CopyPage(
            range,
            replica.ReadByKey([.. ranges], CopyPage.MaxRows, CopyPage.MaxBytes, range.Descending)
        );
        var output = new ArrayBufferWriter<byte>();
        output.Write([page.Rows.Count < CopyPage.MaxRows && page.Bytes < CopyPage.MaxBytes ? (byte)1 : (byte)0]);
        foreach (var row in page.Rows)
        {
            ReplicaDump.Write(output, row with { StorageKey = Partitions.In(table, row.StorageKey) });
        }

        return CopyAnswer.WithRecord(output.WrittenMemory);
    }

    /// <summary>Decodes a response. If it is not complete, the page ends at its last row.</summary>
    public static CopyPage Read(PlaceRange range, CopyAnswer response)
    {
        var isComplete = response.Record.Span[0] == 1;
        var rows = new List<KeptRow>();
        for (var rest = response.Record.Span[1..]; ReplicaDump.ReadNext(ref rest) is { } row; )
        {
            rows.Add(row);
        }

        return new CopyPage(isComplete ? range : range.UpTo(rows[^1].StorageKey), rows);
    }

    /// <summary>
    /// Serves <see cref="ReplicaRequestKind.Conflicts"/> for all partitions of a table: returns the first keys whose
    /// rows have several versions.
    /// </summary>
    public static IEnumerable<byte[]> FindOpen(LocalReplica replica, byte[] from, int partitions)
    {
        var table = StorageKeys.TableOf(from);
        var range = PlaceRange.Of(table) with { From = Partitions.In(table, from) };
        return Enumerable
            .Range(0, partitions)
            .SelectMany(number =>
                replica.Conflicts.First(replica, In(StorageKeys.Partition(table, number), range), CopyPage.MaxRows)
            )
            .Select(storageKey => Partitions.In(table, storageKey))
            .Order(StorageKeyComparer.Instance)
            .Take(CopyPage.MaxRows);
    }

    /// <summary>Converts a key range of a table to the same range within one of its partitions.</summary>
    private static PlaceRange In(long partition, PlaceRange range) =>
        range with
        {
            From = Partitions.In(partition, range.From),
            To =
                StorageKeys.TableOf(range.To) == StorageKeys.TableOf(partition)
                    ? Partitions.In(partition, range.To)
                    : PlaceRange.Of(partition).To,
        };
}

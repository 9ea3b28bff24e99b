using System.Buffers;
using RaftCluster.StateMachine.Copies;
using RaftCluster.StateMachine.Storage.Copies;

namespace RaftCluster.Node.Replication.Leaderless;

/// <summary>
/// The request and response that read a key range across several partitions of one replica, in key order. Their storage
/// keys have no partition, as in a table that all voters store, so range reads and backups treat both kinds of tables
/// alike.
/// </summary>
internal static class PartitionList
{
    private const int SetLength = CopyKey.MostPartitions / 8;

    /// <summary>The request: its record is <c>descending:u8, a bit for each partition, the range's end</c>.</summary>
    public static CopyRequest Request(PlaceRange range, IEnumerable<int> numbers)
    {
        var set = new byte[SetLength];
        foreach (var number in numbers)
        {
            set[number / 8] |= (byte)(1 << (number % 8));
        }

        var first = Partitions.In(CopyKey.Partition(CopyKey.TableOf(range.From), 0), range.From);
        return new CopyRequest(
            CopyQuestion.List, first, 0, (byte[])[range.Descending ? (byte)1 : (byte)0, .. set, .. range.To]);
    }

    /// <summary>
    /// Serves the request. The response is <c>complete:u8</c>, followed by rows in the format of a backup.
    /// </summary>
    public static CopyAnswer Answer(LocalCopy copy, in CopyRequest request)
    {
        var table = CopyKey.TableOf(request.Place);
var told = request.Record.ToArray();
        var range = new PlaceRange(Partitions.In(table, request.Place), told[(1 + SetLength)..], told[0] == 1);
        var ranges = Enumerable.Range(0, range.IsEmpty ? 0 : CopyKey.MostPartitions)
            .Where(number => (told[1 + (number / 8)] & (1 << (number % 8))) != 0)
            .Select(number => In(CopyKey.Partition(table, number), range))
            .Select(part => (part.From, part.To));
        var page = new CopyPage(
            range, copy.ReadByKey([.. ranges], CopyPage.MostRows, CopyPage.MostBytes, range.Descending));
        var output = new ArrayBufferWriter<byte>();
        output.Write([page.Rows.Count < CopyPage.MostRows && page.Bytes < CopyPage.MostBytes ? (byte)1 : (byte)0]);
        foreach (var row in page.Rows)
        {
            CopyDump.Write(output, row with { Place = Partitions.In(table, row.Place) });
        }

        return CopyAnswer.Tell(output.WrittenMemory);
    }

    /// <summary>Reads a response.</summary>
    public static CopyPage Read(PlaceRange range, CopyAnswer answer)
    {
        var isWhole = answer.Record.Span[0] == 1;
var rows = new List<KeptRow>();
        for (var rest = answer.Record.Span[1..]; CopyDump.TakeFirst(ref rest) is { } row;)
        {
            rows.Add(row);
        }

        return new CopyPage(isWhole ? range : range.UpTo(rows[^1].Place), rows);
    }

    /// <summary>Serves <see cref="CopyQuestion.Conflicts"/> for all partitions of a table.</summary>
    public static IEnumerable<byte[]> FindOpen(LocalCopy copy, byte[] from, int partitions)
    {
        var table = CopyKey.TableOf(from);
        var range = PlaceRange.Of(table) with { From = Partitions.In(table, from) };
        return Enumerable.Range(0, partitions)
            .SelectMany(
                number => copy.Several.First(copy, In(CopyKey.Partition(table, number), range), CopyPage.MostRows))
            .Select(place => Partitions.In(table, place))
            .Order(PlaceComparer.Instance)
            .Take(CopyPage.MostRows);
    }

    /// <summary>Maps a table's range to a partition.</summary>
    private static PlaceRange In(long partition, PlaceRange range) => range with
    {
        From = Partitions.In(partition, range.From),
        To = CopyKey.TableOf(range.To) == CopyKey.TableOf(partition)
            ? Partitions.In(partition, range.To)
            : PlaceRange.Of(partition).To,
    };
}

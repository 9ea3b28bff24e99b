using System.Text;

namespace RaftCluster.Chaos.Documents;

/// <summary>
/// The subset of Yjs's encoding that is needed for letters in one text. Its numbers are .NET's 7-bit integers.
/// </summary>
internal static class YjsWire
{
    public const byte Sync = 0;
    public const byte Saved = 102;
    public const byte Step1 = 0;
    public const byte Step2 = 1;
    public const byte Update = 2;

    private const byte Letters = 4;
    private const byte Gap = 10;

    /// <summary>
    /// The remainder of an item that the node has split. It refers to the previous clock instead of a parent.
    /// </summary>
    private const byte LaterLetters = 0x84;

    /// <summary>The bytes that name the text <c>t</c> as an item's parent.</summary>
    private static ReadOnlySpan<byte> Parent => [1, 1, (byte)'t'];

    public static byte[] Message(byte[] kind, byte[] body) =>
        Write(writer =>
        {
            writer.Write(kind);
            writer.Write7BitEncodedInt(body.Length);
            writer.Write(body);
        });

    /// <summary>Reads the bytes of a message that follow its kind and length.</summary>
    public static BinaryReader Body(byte[] message, int kindLength)
    {
        var reader = new BinaryReader(
            new MemoryStream(message, kindLength, message.Length - kindLength),
            Encoding.ASCII
        );
        _ = reader.Read7BitEncodedInt();
        return reader;
    }

    public static byte[] WriteVector(IEnumerable<Edit> state) =>
        Write(writer =>
        {
            var whole = Runs(state, ofRemovals: false)
                .SelectMany(static client => client)
                .ToList()
                .FindAll(static run => run[0].Clock == 0);
            Numbers(writer, whole.Count);
            whole.ForEach(run => Numbers(writer, run[0].Client, run.Count));
        });

    public static Dictionary<long, long> ReadVector(BinaryReader reader) =>
        Enumerable
            .Range(0, reader.Read7BitEncodedInt())
            .ToDictionary(_ => reader.Read7BitEncodedInt64(), _ => reader.Read7BitEncodedInt64());

    public static byte[] WriteUpdate(IReadOnlyCollection<Edit> edits) =>
        Write(writer =>
        {
            var items = Runs(edits, ofRemovals: false);
            Numbers(writer, items.Count);
            foreach (var runs in items)
            {
                var clock = runs[0][0].Clock;
                Numbers(writer, (2 * runs.Count) - 1, runs[0][0].Client, clock);
                foreach (var run in runs)
                {
                    Numbers(writer, run[0].Clock > clock ? [Gap, run[0].Clock - clock, Letters] : [Letters]);
                    writer.Write(Parent);
                    Numbers(writer, run.Count);
                    run.ForEach(edit => writer.Write(edit.Letter));
                    clock = run[^1].Clock + 1;
                }
            }

            var removals = Runs(edits, ofRemovals: true);
            Numbers(writer, removals.Count);
            foreach (var runs in removals)
            {
                Numbers(writer, runs[0][0].Client, runs.Count);
                runs.ForEach(run => Numbers(writer, run[0].Clock, run.Count));
            }
        });

    /// <exception cref="InvalidDataException">It has something that no editor typed.</exception>
    public static List<Edit> ReadUpdate(BinaryReader reader)
    {
        var edits = new List<Edit>();
        for (var clients = Next(); clients > 0; clients--)
        {
            for (var (items, client, clock) = (Next(), Next(), Next()); items > 0; items--)
            {
                var kind = reader.ReadByte();
                if (kind == Gap)
                {
                    clock += Next();
                    continue;
                }

                if (kind == Letters)
                {
                    _ = reader.ReadBytes(Parent.Length);
                }
                else if (kind != LaterLetters || Next() != client || Next() != clock - 1)
                {
                    throw new InvalidDataException($"the rest of an item does not follow {client}:{clock - 1}");
                }

                foreach (var letter in reader.ReadBytes((int)Next()))
                {
                    var edit = new Edit(client, clock++, IsRemoval: false);
                    edits.Add(
                        edit.Letter == letter ? edit : throw new InvalidDataException($"another letter at {edit}")
                    );
                }
            }
        }

        for (var clients = Next(); clients > 0; clients--)
        {
            for (var (client, ranges) = (Next(), Next()); ranges > 0; ranges--)
            {
                var clock = Next();
                edits.AddRange(Enumerable.Range(0, (int)Next()).Select(at => new Edit(client, clock + at, true)));
            }
        }

        return edits;

        long Next() => reader.Read7BitEncodedInt64();
    }

    /// <summary>For each client, its edits in runs without a gap.</summary>
    private static List<List<List<Edit>>> Runs(IEnumerable<Edit> edits, bool ofRemovals) =>
        [
            .. edits
                .Where(edit => edit.IsRemoval == ofRemovals)
                .GroupBy(static edit => edit.Client)
                .Select(static client =>
                    client
                        .OrderBy(static edit => edit.Clock)
                        .Index()
                        .GroupBy(static one => one.Item.Clock - one.Index, static one => one.Item)
                        .Select(static run => run.ToList())
                        .ToList()
                ),
        ];

    private static void Numbers(BinaryWriter writer, params ReadOnlySpan<long> numbers)
    {
        foreach (var number in numbers)
        {
            writer.Write7BitEncodedInt64(number);
        }
    }

    private static byte[] Write(Action<BinaryWriter> write)
    {
        using var bytes = new MemoryStream();
        using var writer = new BinaryWriter(bytes);
        write(writer);
        return bytes.ToArray();
    }
}

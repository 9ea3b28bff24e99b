using System.Buffers.Text;
using System.IO.Hashing;
using System.Text;
using System.Text.Json;
using RaftCluster.Cli;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Consistency;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Features.SignIn;
using RaftCluster.StateMachine.Indexes;
using RaftCluster.StateMachine.Json;
using RaftCluster.StateMachine.Versions;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Tests.Node.Fuzzing;

/// <summary>For each parser of text: valid samples, and a check that must pass for any bytes.</summary>
internal static class TextParsers
{
    public const string Row = """{"s":"x","n":1.5,"t":"2030-01-31T18:00:00.000000Z","o":{"a":{"b":2}},"l":[1,"y"]}""";

    public static Table Table { get; } =
        Define(
            """
            {"sites":["eu","us"],"conflicts":"merge","columns":[{"name":"s","type":"string"},
            {"name":"n","type":"number","merge":"sum"},{"name":"t","type":"string","format":"date-time"},
            {"name":"o","type":"object","merge":"map"},{"name":"l","type":"array","merge":"set"},
            {"name":"b","type":"boolean","nullable":true},{"name":"a","type":"any","default":1}]}
            """
        );

    public static (byte[][], Action<byte[]>) Numbers() =>
        (Utf8("1 2", "1.0e3 1000", "-0.025 25E-3", "0e9 -0.0", "12.50e+1 -9e-1"), CheckNumbers);

    public static (byte[][], Action<byte[]>) Filters()
    {
        var filters =
            """s:eq:x n:gt:1e0 t:le:2030-01-31T19:00:00.5+01:00 o.a:eq:{"b":2} l:ne:[1,"y"] b:eq:null a:lt:"z" """;
        return (Utf8([.. filters.Trim().Split(' ').Select(static filter => $"{filter}\n{Row}")]), CheckFilter);
    }

    public static (byte[][], Action<byte[]>) Csv() =>
        (
            Utf8(
                "key,s,n,b\r\na,\"x,\"\"y\"\"\",-1.5e3,true\r\nb,'=1,2,FALSE\r\n",
                "\uFEFFtitle\nKey; n; t\na; 1.234,5; 2030-01-31 18:00:00+01:00\n",
                "key\to\tl\na\t\"{\"\"a\"\":1}\"\t[1,2]\n"
            ),
            static input => CheckCsvAsync(input).GetAwaiter().GetResult()
        );

    /// <summary>The samples lack their checksums, which the check adds: no mutation would get past them.</summary>
    public static (byte[][], Action<byte[]>) Tokens()
    {
        var row = WireParsers.MergedRowOf(origin: 1);
        return (
            [
                Base64Url.DecodeFromChars(new SessionToken(1, 1, 5).ToString())[..^6],
                Base64Url.DecodeFromChars(new SessionToken(1, 1, 5, 7) { Site = new(1, 2, 3, 4) }.ToString())[..^6],
                Base64Url.DecodeFromChars(new PageToken(5, 1, "key"u8.ToArray(), 7).ToString())[..^6],
                Base64Url.DecodeFromChars(new PageToken(5, 1, new byte[2000]).ToString())[..^6],
                Base64Url.DecodeFromChars(ContextToken.Write(row.Seen, []))[..^4],
                Base64Url.DecodeFromChars(ReadContext.Of(row, Table.Definition.Forms).Write([]))[..^4],
                .. Utf8("""{"typ":"at+jwt","sub":"a","exp":1.9e9,"events":{"a":1},"cnf":{}}""", "eyJhIjoxfQ"),
            ],
            CheckTokens
        );
    }

    private static void CheckNumbers(byte[] input)
    {
        var space = Array.IndexOf(input, (byte)' ');
        var (left, right) = space < 0 ? (input, input) : (input[..space], input[(space + 1)..]);
        if (!DecimalText.TryParse(left, out var one) || !DecimalText.TryParse(right, out var other))
        {
            return;
        }

        // Rounding to a double can make two numbers equal, but never swaps them.
        var order = one.CompareTo(other);
        var rounded = double.Parse(left, provider: null).CompareTo(double.Parse(right, provider: null));
        Assert.True(rounded == 0 || rounded == order, "the order is that of doubles");
        Assert.True(order == 0 == (one.CanonicalText() == other.CanonicalText()), "equal numbers have one text");
        Assert.True(order != 0 || one.CanonicalHash(1) == other.CanonicalHash(1), "equal numbers have one hash");
        var indexed = IndexValue.Of(left, out _).AsSpan().SequenceCompareTo(IndexValue.Of(right, out _));
        Assert.True(input.Length > IndexValue.MaxOrderedLength || Math.Sign(indexed) == order, "an index agrees");
        if (one.TryAdd(other, out var text))
        {
            Assert.True(DecimalText.TryParse(text, out var sum), "the sum is a number");
            Assert.True(sum.CompareTo(one) == other.Sign(), "the sum moves by the operand's sign");
        }
    }

    private static void CheckFilter(byte[] input)
    {
        var lines = Encoding.UTF8.GetString(input).Split('\n', 2);
        var row = Encoding.UTF8.GetBytes(lines[^1]);
        var isRow = row is [(byte)'{', ..] && StrictJson.Check(row) is null;
        foreach (var table in (TableDefinition[])[Table.Definition, TableDefinition.Free])
        {
            if (Where.Parse(lines[0]) is { } where && RowFilter.Bind([where], table, out var filter) is null)
            {
                Assert.Null(StrictJson.Check(filter.Filters[0].Operand.Span));
                IndexValue.Of(filter.Filters[0].Operand, out _);
                filter.Accepts(isRow ? row : "{}"u8);
            }
        }
    }

    private static async Task CheckCsvAsync(byte[] input)
    {
        var cell = Encoding.UTF8.GetString(input);
        Assert.All(
            Enum.GetValues<CsvGuard>(),
            guard => Assert.Equal(cell, CsvCell.Unguard(CsvCell.Unquote(CsvExport.Write(cell, guard), ',')!, guard))
        );
        var options = (input.Length % 3) switch
        {
            0 => new CsvOptions(),
            1 => new CsvOptions
            {
                Generated = GeneratedKeys.Number,
                Mark = DecimalMark.Comma,
                Zone = TimeZoneInfo.Utc,
            },
            _ => new CsvOptions { Key = "#1,#2", Escapes = CsvEscapes.Backslash },
        };
        try
        {
            var (table, chosen) = await CsvProposal.ReadAsync(await OpenAsync(), null, options, default);
            var reader = new CsvReader(await OpenAsync(), table, chosen, static () => Task.FromResult(false));
            await foreach (var row in reader.ReadAsync(default).Where(static row => row.Error is null))
            {
                JsonDocument.Parse(row.Value, new() { MaxDepth = input.Length }).Dispose();
            }
        }
        catch (InvalidDataException)
        {
            // raftctl prints this as the reason for rejecting the file.
        }

        Task<Stream> OpenAsync() => Utf8Text.OpenAsync(new MemoryStream(input), stated: null, default);
    }

    private static void CheckTokens(byte[] input)
    {
        var checkOfRow = BitConverter.GetBytes((uint)XxHash3.HashToUInt64(input, (long)XxHash3.HashToUInt64([])));
        CheckToken(Base64Url.EncodeToString([.. input, .. checkOfRow]));
        CheckToken(Base64Url.EncodeToString([.. input, .. XxHash3.Hash(input).AsSpan(0, 6)]));
        CheckToken(Base64Url.EncodeToString(input));
        CheckToken(Encoding.UTF8.GetString(input));
    }

    private static void CheckToken(string text)
    {
        if (SessionToken.TryParse(text, out var session))
        {
            Assert.True(SessionToken.TryParse(session.ToString(), out var again) && again == session);
        }

        if (PageToken.TryParse(text, out var page))
        {
            Assert.Equal(text, page.ToString());
        }

        if (ContextToken.Read(text, []) is { } seen)
        {
            Assert.Equal(seen, ContextToken.Read(ContextToken.Write(seen, []), []));
        }

        if (ReadContext.Read(text, []) is { } context)
        {
            Assert.Equal(context.Seen, ReadContext.Read(context.Write([]), [])?.Seen);
        }

        if ($"{text}.{text}." is var signed && Jwt.LooksLikeOne(signed) && Jwt.Parse(signed) is { } jwt)
        {
            jwt.FindOtherPurpose(requiredType: null);
            jwt.TimeOf("exp");
            Assert.True(Ascii.IsValid(Jwt.Quote(jwt.Claims.Text("sub"))));
        }
    }

    private static Table Define(string json)
    {
        Assert.Null(DefinitionReader.Read("t", JsonElement.Parse(json), out var definition));
        return new Table("t", definition, Revision: 1, Created: 1, Version: 1);
    }

    private static byte[][] Utf8(params string[] texts) => [.. texts.Select(Encoding.UTF8.GetBytes)];
}

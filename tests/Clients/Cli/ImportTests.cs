using System.Text;
using RaftCluster.Cli;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Cli;

/// <summary><c>raftctl import</c>, of each kind of file, into a real node.</summary>
public sealed class ImportTests : IAsyncLifetime
{
    private const string Etcd = """
        {"header":{"cluster_id":1,"revision":4},"kvs":[
        {"key":"L2EvMQ==","create_revision":2,"mod_revision":2,"version":1,"value":"b25l"},
        {"key":"L2EvMg==","create_revision":3,"mod_revision":3,"version":1,"value":"/wA=","lease":123},
        {"key":"L2I=","create_revision":4,"mod_revision":4,"version":1}],"count":3}
        """;

    private TestNode _node = null!;

    public async ValueTask InitializeAsync() => _node = await TestNode.LeaderAsync();

    public ValueTask DisposeAsync() => _node.DisposeAsync();

    /// <summary>what comes in, options, what is said, the rows afterwards</summary>
    public static TheoryData<string, string, string, string> Files =>
        new()
        {
            { Etcd, "", "2 rows written, 1 with a lease left out (--with-leased includes them)", "/a/1=one /b=" },
            { Etcd, "--with-leased", "3 rows written", "/a/1=one /a/2=FF00 /b=" },
            { Etcd, "--prefix /a/ --to config/ --with-leased", "2 rows written", "config/1=one config/2=FF00" },
            { """{"header":{"revision":4}}""", "", "0 rows written", "" },
            {
                """[{"key":"app/","flags":0,"value":null},{"key":"app/port","flags":0,"value":"ODA="}]""",
                "",
                "2 rows written",
                "app/= app/port=80"
            },
            {
                """
                    {"key":"a","found":true,"value":"é","contentType":"text/plain","revision":1,"version":1}
                    {"key":"b","found":true,"value64":"/wA=","revision":2,"version":1}
                    {"key":"c","found":true,"value":"x","revision":2,"version":1,"lease":17}
                    """,
                "",
                "2 rows written, 1 with a lease left out (--with-leased includes them)",
                "a=é b=FF00"
            },
            { "", "", "0 rows written", "" },
            { """[{"key":"a","value":"1","owner":"Ada"}]""", "--skip-column owner", "1 rows written", "a=1" },
            { "// by hand\n[{\"key\":\"a\",\"value\":\"1\",},]", "", "1 rows written", "a=1" },
            // As jq leaves them: line by line, or put together again.
            { """{"key":"a","flags":0,"value":"ODA4MA=="}""", "", "1 rows written", "a=8080" },
            { """{"key":"L2I=","mod_revision":4,"value":"ODA4MA=="}""", "", "1 rows written", "/b=8080" },
            { """[{"key":"a","found":true,"value":"8080","revision":4}]""", "", "1 rows written", "a=8080" },
            { """[[{"key":"a","value":"true"},{"key":"b","value":8080}]]""", "", "2 rows written", "a=true b=8080" },
            { """[{"key":"a","value":"ODA4MA=="}]""", "", "1 rows written", "a=8080" },
            { """{"key":"a","value":"ODA4MA=="}""", "--format raftctl", "1 rows written", "a=ODA4MA==" },
            {
                """[{"Key":"a","Flags":3,"Value":"ODA4MA==","LockIndex":0}]""",
                "--skip-column Flags",
                "1 rows written",
                "a=8080"
            },
            {
                """{"revision":9,"items":[{"key":"a","value":"8080","revision":1}],"next":null}""",
                "",
                "1 rows written",
                "a=8080"
            },
            { """{"header":{"revision":3},"kvs":null,"count":0}""", "", "0 rows written", "" },
            {
                "{\"key\":\"a\",\"value\":\"1\"}{\"key\":\"b\",\"value\":\"1\"}\r\n{\"key\":\"a\",\"value\":\"2\"}",
                "--last-wins",
                "2 rows written, 1 replaced by a later row",
                "a=2 b=1"
            },
            {
                "{\"key\":\"a\",\"value\":\"1\"}\n{\"key\":\"\",\"value\":\"1\"}\n{\"value\":\"2\"}",
                "--skip-refused",
                "1 rows written, 2 refused",
                "a=1"
            },
        };

    [Theory]
    [MemberData(nameof(Files))]
    public async Task Every_kind_of_file_is_known_by_itself(string file, string options, string said, string rows)
    {
        var prompt = Prompt(file);
        var code = await prompt.RunAsync(["import", "-", .. options.Split(' ', StringSplitOptions.RemoveEmptyEntries)]);

        Assert.True(
            code == (said.EndsWith("refused", StringComparison.Ordinal) ? ExitCodes.Rejected : ExitCodes.Ok),
            prompt.Error
        );
        Assert.Equal(said, prompt.Out.Trim());
        Assert.Equal(rows, Rows());
    }

    [Fact]
    public async Task Import_takes_back_a_listing_of_raftctl()
    {
        Assert.Equal(ExitCodes.Ok, await Prompt("").RunAsync("put", "a/1", "tea ☕", "--content-type", "text/x"));
        Assert.Equal(ExitCodes.Ok, await Prompt("").RunAsync("table", "create", "users", "-c", "name:string"));
        Assert.Equal(ExitCodes.Ok, await Prompt("").RunAsync("row", "put", "users", "1", """{"name":"Ada"}"""));
        var (listed, users) = (Prompt(""), Prompt(""));
        await listed.RunAsync("list", "--json");
        await users.RunAsync("row", "list", "users", "--json");
        await Prompt("").RunAsync("delete", "a/1");
        await Prompt("").RunAsync("row", "delete", "users", "1");

        Assert.Equal(ExitCodes.Ok, await Prompt(listed.Out).RunAsync("import", "-"));
        Assert.Equal(ExitCodes.Ok, await Prompt(users.Out).RunAsync("import", "-", "--table", "users"));
        var (row, user) = (Prompt(""), Prompt(""));
        await row.RunAsync("get", "a/1", "--json");
        await user.RunAsync("row", "get", "users", "1");
        Assert.Contains("""  "value":"tea ☕","contentType":"text/x",""".Trim(), row.Out, StringComparison.Ordinal);
        Assert.Contains("""{"name":"Ada"}""", user.Out, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Rows_that_are_there_may_be_left_alone()
    {
        await Prompt("").RunAsync("put", "/b", "mine");
        var prompt = Prompt(Etcd);
        Assert.Equal(ExitCodes.Ok, await prompt.RunAsync("import", "-", "--keep-existing", "--json"));
        Assert.Equal("""{"written":1,"kept":1,"leased":1,"formats":["etcd"]}""", prompt.Out.Trim());
        Assert.Equal("/a/1=one /b=mine", Rows());
    }

    /// <summary>what comes in, options, exit code, a part of what is said</summary>
    public static TheoryData<string, string, int, string> Faults =>
        new()
        {
            { "{\"key\":\"a\",\"value\":\"1\"}\n{\"key\":", "", ExitCodes.Usage, "line 2, byte 8, is not JSON" },
            { "{\"key\":\"a\"}", "", ExitCodes.Usage, "it has no value: was it listed with --keys?" },
            { """{"key":"a","value":null}""", "", ExitCodes.Usage, "its value is null" },
            { """{"key":"a","value":"\ud800"}""", "", ExitCodes.Usage, "an unpaired surrogate" },
            { """{"key":"a","value":"1","contentType":5}""", "", ExitCodes.Usage, "its contentType is not a string" },
            { """{“key”:"a"}""", "", ExitCodes.Usage, "line 1, byte 2, is not JSON: found a typographic character" },
            { "5", "", ExitCodes.Usage, "line 1 has a number where a row is expected" },
            { """["a","b"]""", "", ExitCodes.Usage, "line 1 has a string where a row is expected" },
            {
                """{"revision":5,"changes":[]}""",
                "",
                ExitCodes.Usage,
                "it is a change event from 'raftctl watch --json'"
            },
            { """{"kvs":[{"key":"a","value":""}]}""", "", ExitCodes.Usage, "its key is not valid base64" },
            {
                """{"kvs":[{"key":"YQ==","mod_revision":2}]}""",
                "",
                ExitCodes.Usage,
                "with --keys-only: nothing was written"
            },
            {
                """{"key":"a","value":"ODA4MA=="}""",
                "",
                ExitCodes.Usage,
                "every value could be text or base64: specify --format"
            },
            { """[{"flags":0}]""", "", ExitCodes.Usage, "it has no key: name the key field with --key" },
            { """[{"key":"a","value":"1","owner":"Ada"}]""", "", ExitCodes.Usage, "'owner', which would be lost" },
            { """{"key":"a","value":"1","value":"2"}""", "", ExitCodes.Usage, "'value' twice" },
            { """{"key":"a","value":"1","Value":"2"}""", "", ExitCodes.Usage, "'Value' twice" },
            { """[{"id":1,"items":[]}]""", "", ExitCodes.Usage, "'id' beside a list of exported rows" },
            { """{"key":"a","value":"1","revision":2,"new":1}""", "", ExitCodes.Usage, "'new', which would be lost" },
            { """{"key":"a","value":"1","created":"May"}""", "", ExitCodes.Usage, "'created', which would be lost" },
            { """[{"key":"a","flags":3,"value":""}]""", "", ExitCodes.Usage, "'flags', which would be lost" },
            { """{"key":"a","value":1} {"key":"a","value":2}""", "", ExitCodes.Usage, "--last-wins" },
            {
                """{"key":"a","value":{"n":1}}""",
                "",
                ExitCodes.Usage,
                "it has columns: specify the target table with --table"
            },
            { """{"key":"a","value":{"n":1}}""", "--table kv", ExitCodes.Usage, "make the value a string" },
            { """{"key":"a","value":"1"}""", "--table users", ExitCodes.Usage, "it has no columns" },
            { """{"key":"a","value":{"n":1}}""", "--table users", ExitCodes.NotFound, "users" },
            { "", "--to x", ExitCodes.Usage, "--to requires --prefix" },
            { "", "--others keep", ExitCodes.Usage, "--others requires --from-etcd" },
            { "", "--from-etcd http://127.0.0.1:1", ExitCodes.Usage, "Specify either a file or --from-etcd" },
        };

    [Theory]
    [MemberData(nameof(Faults))]
    public async Task Import_names_unusable_input(string file, string options, int code, string said)
    {
        var prompt = Prompt(file);
        Assert.Equal(
            code,
            await prompt.RunAsync(["import", "-", .. options.Split(' ', StringSplitOptions.RemoveEmptyEntries)])
        );
        Assert.Contains(said, prompt.Error, StringComparison.Ordinal);
    }

    /// <summary>code page, a row in it, the exit code, a part of what is said</summary>
    [Theory]
    [InlineData("utf-8", true, ExitCodes.Ok, "")]
    [InlineData("utf-16", true, ExitCodes.Ok, "")]
    [InlineData("utf-16", false, ExitCodes.Usage, "byte-order mark, or is not text: specify --encoding utf-16")]
    [InlineData("utf-16BE", true, ExitCodes.Ok, "")]
    [InlineData("latin1", false, ExitCodes.Usage, "line 2 is not UTF-8 (byte 0xFC)")]
    public async Task A_file_is_read_as_its_editor_saved_it(string codePage, bool hasMark, int code, string said)
    {
        var encoding = Encoding.GetEncoding(codePage);
        var text = encoding.GetBytes("[{\"key\":\"a\",\r\n \"value\":\"Grüße\"}]\r\n");
        var file = Path.GetTempFileName();
        await File.WriteAllBytesAsync(
            file,
            hasMark ? [.. encoding.GetPreamble(), .. text] : text,
            TestContext.Current.CancellationToken
        );
        var prompt = Prompt("");

        Assert.Equal(code, await prompt.RunAsync("import", file));
        File.Delete(file);

        Assert.Contains(said, prompt.Error, StringComparison.Ordinal);
        Assert.Equal(code == ExitCodes.Ok ? "a=Grüße" : "", Rows());
    }

    [Fact]
    public async Task A_slip_in_a_file_is_told_before_anything_is_written()
    {
        var file = Path.GetTempFileName();
        await File.WriteAllTextAsync(
            file,
            "{\"key\":\"a\",\"value\":\"1\"}\n{\"key\":\"b\",\"value\":\"1\",,}",
            TestContext.Current.CancellationToken
        );
        var (whole, piped) = (
            Prompt(""),
            Prompt(await File.ReadAllTextAsync(file, TestContext.Current.CancellationToken))
        );

        Assert.Equal(ExitCodes.Usage, await whole.RunAsync("import", "@" + file));
        File.Delete(file);
        Assert.Contains("line 2, byte 24, is not JSON", whole.Error, StringComparison.Ordinal);
        Assert.Equal("", Rows());

        Assert.Equal(ExitCodes.Usage, await piped.RunAsync("import", "-"));
        Assert.Contains("line 2, byte 24, is not JSON", piped.Error, StringComparison.Ordinal);
        Assert.Equal("", Rows());
    }

    [Fact]
    public async Task A_row_that_no_node_takes_is_named_and_the_others_are_counted()
    {
        var tooLong = $$"""{"key":"big","value":"{{new string('x', (1 << 20) + 1)}}"}""";
        var file = string.Join(
            '\n',
            Enumerable.Range(0, 100).Select(at => $$"""{"key":"{{at % 50}}","value":"v{{at / 50}}"}""").Append(tooLong)
        );
        var (stopped, whole) = (Prompt(file), Prompt(file));

        Assert.Equal(ExitCodes.Rejected, await stopped.RunAsync("import", "-", "--last-wins"));
        Assert.Contains(
            "The row 'big' on line 101 was not written, so the import stopped; 50 rows were written.",
            stopped.Error,
            StringComparison.Ordinal
        );

        Assert.Equal(ExitCodes.Rejected, await whole.RunAsync("import", "-", "--skip-refused", "--last-wins"));
        Assert.Contains("The row 'big' on line 101 is left out", whole.Error, StringComparison.Ordinal);
        Assert.Equal("50 rows written, 1 refused, 50 replaced by a later row", whole.Out.Trim());
        Assert.All(Rows().Split(' '), row => Assert.EndsWith("=v1", row, StringComparison.Ordinal));
    }

    [Fact]
    public async Task Row_with_an_unknown_outcome_is_not_called_unwritten()
    {
        await using var node = await FakeNode.StartAsync();
        _ = node.On("PUT", "/v1/kv/a", 504, """{"code":"copies-timeout","outcome":"unknown","detail":"too late"}""");
        var prompt = new Prompt { Endpoints = node.Url, Input = """{"key":"a","value":"1"}""" };

        Assert.Equal(ExitCodes.OutcomeUnknown, await prompt.RunAsync("import", "-"));
        Assert.Contains("The row 'a' on line 1 may not have been written", prompt.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Rows_are_the_same_however_their_bytes_come_in()
    {
        var text = Encoding.UTF8.GetBytes(
            Etcd
                + "\n["
                + string.Join(
                    ",\n",
                    Enumerable
                        .Range(0, 50)
                        .Select(at =>
                            $$"""{"flags":0,"value":"{{Convert.ToBase64String(new byte[at * 7])}}","key":"é{{at}}"}"""
                        )
                )
                + "]"
        );
        var chance = new Random(7);
        var whole = await ReadAsync(new MemoryStream(text));
        Assert.Equal(53, whole.Count);
        for (var run = 0; run < 20; run++)
        {
            Assert.Equal(whole, await ReadAsync(new Pieces(text, chance)));
        }
    }

    private static async Task<List<string>> ReadAsync(Stream file)
    {
        var rows = new List<string>();
        var reader = new ImportReader(file, format: null, new([], new()));
        await foreach (var row in reader.ReadAsync(TestContext.Current.CancellationToken))
        {
            rows.Add($"{row.Line} {row.Key} {row.Value.Length} {row.Error}");
        }

        return rows;
    }

    /// <summary>Hands out a few bytes at a time.</summary>
    private sealed class Pieces(byte[] bytes, Random chance) : MemoryStream(bytes)
    {
        public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
            base.ReadAsync(buffer[..Math.Min(buffer.Length, chance.Next(1, 200))], cancellationToken);
    }

    private string Rows()
    {
        using var view = _node.Store.Read();
        return string.Join(
            ' ',
            view.Range("kv", RaftCluster.StateMachine.KeyRange.All, view.Position.Revision)
                .Select(row =>
                    $"{Encoding.UTF8.GetString(row.Key.Span)}={(row.Value.Span.Contains((byte)255) ? Convert.ToHexString(row.Value.Span) : Encoding.UTF8.GetString(row.Value.Span))}"
                )
        );
    }

    private Prompt Prompt(string input) => new() { Endpoints = _node.Self.Url.AbsoluteUri, Input = input };
}

using System.Text;
using System.Text.Json;
using RaftCluster.Cli;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Cli;

/// <summary><c>raftctl import</c> of CSV and <c>raftctl row list --csv</c>, at a real node.</summary>
public sealed class CsvTests : IAsyncLifetime
{
    private const string Towns = "-c name:string -c people:number?";
    private const string Oslo = """1={"name":"Oslo","people":7.5}""";

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory();
    private TestNode _node = null!;

    public async ValueTask InitializeAsync() => _node = await TestNode.LeaderAsync();

    public ValueTask DisposeAsync()
    {
        _folder.Delete(recursive: true);
        return _node.DisposeAsync();
    }

    [Theory]
    [InlineData("key,name,people\n1,Oslo,7.5", "", Oslo)]
    [InlineData("\uFEFFkey;name;people\r\n\r\n;;\r\n1;Oslo;7.5\r\n", "", Oslo)]
    [InlineData("people\tname\tid\r+007.5\tOslo\t1\r", "--key id", Oslo)]
    [InlineData("Key\n\"Towns, of 2027\n\n Key , Name , People ,,\n1, Oslo , 7.5 ,,\n", "", Oslo)]
    [InlineData("sep=;\nkey;name;people\n1;Oslo;7,5\n", "--decimal comma", Oslo)]
    [InlineData("key,name,people\n1,Bergen,1\n\"1\",\"Oslo\",\"7.5\"\n", "", Oslo)]
    [InlineData("key,name,people\n1,Oslo,7.5\n1,Bergen,1\n", "--keep-existing", Oslo)]
    [InlineData("key,name,people\n1,,\"\"\n", "", """1={"name":"","people":null}""")]
    [InlineData(
        "name\n\"a,\r\nb\"\n",
        "--key name --prefix a --to x",
        "x,\r\nb={\"name\":\"a,\\r\\nb\",\"people\":null}"
    )]
    public async Task File_as_people_save_it_gives_its_rows(string csv, string options, string rows)
    {
        await RunAsync($"table create t {Towns}");

        await RunAsync($"import {FileOf(csv)} --table t {options}");

        Assert.Equal(rows, await RowsAsync("t"));
    }

    [Theory]
    [InlineData("Title\nkey,name,people\n1,\"a\nb\",1\n\n2,b,many\n", "'2' on line 6", "people has 'many'")]
    [InlineData("key;name;people\n1;a;7,5\n", "line 2", "--decimal")]
    [InlineData("key;name;people\n1;a;1.234\n", "line 2", "--decimal")]
    [InlineData("key,name,people\n1,a,1\n2,b\n", "line 3", "2 of the header's 3 cells")]
    [InlineData("key,name,people\n1,a,1,5\n", "line 2", "has no heading")]
    [InlineData("key,name,people\n1,5\" disk,1\n2,3\" disk,1\n", "line 2", "a quote")]
    [InlineData("key,name,people\n1,a,1\n2,\"b,1\n", "line 3", "a quote")]
    [InlineData("key,name,people\n,a,1\n", "line 2", "its key is empty")]
    [InlineData("id,name\n1,a\n", "--key", "Line 1 has 'id, name'")]
    [InlineData("key,name,mayor\n", "'mayor'", "it has name, people")]
    [InlineData("key,name,name\n", "line 1", "'name' twice")]
    [InlineData("key,people\n", "line 1", "lacks the column 'name'")]
    public async Task Bad_file_is_named_by_its_line_and_writes_nothing(string csv, string where, string why)
    {
        await RunAsync($"table create t {Towns}");

        var said = (await RunAsync($"import {FileOf(csv)} --table t", ExitCodes.Usage)).Error;

        Assert.Contains(where, said, StringComparison.Ordinal);
        Assert.Contains(why, said, StringComparison.Ordinal);
        Assert.Equal("", await RowsAsync("t"));
    }

    [Theory]
    [InlineData("", ExitCodes.Usage, Oslo)]
    [InlineData("--keep-existing", ExitCodes.Ok, Oslo)]
    [InlineData("--replace", ExitCodes.Ok, """1={"name":"Bergen","people":null}""")]
    public async Task Column_that_the_file_lacks_is_reset_only_on_request(string option, int exitCode, string rows)
    {
        await RunAsync($"table create t {Towns}");
        await RunAsync($"import {FileOf("key,name,people\n1,Oslo,7.5")} --table t");

        await RunAsync($"import {FileOf("key,name\n1,Bergen")} --table t {option}", exitCode);

        Assert.Equal(rows, await RowsAsync("t"));
    }

    [Fact]
    public async Task Row_in_another_encoding_is_refused_and_not_misread()
    {
        await RunAsync($"table create t {Towns}");
        var file = FileOf("key,name,people\n1,Oslo,7.5\n2,Tromsø,1\n", Encoding.Latin1);

        var prompt = await RunAsync($"import {file} --table t --skip-refused", ExitCodes.Rejected);

        Assert.Contains("on line 3 is left out: it is not UTF-8", prompt.Error, StringComparison.Ordinal);
        Assert.Equal(Oslo, await RowsAsync("t"));
    }

    [Fact]
    public async Task Create_proposes_the_narrowest_columns_that_fit_every_row()
    {
        var file = FileOf(
            """
            id,zip,people,capital,at,day,tags,mixed,none
            1,20001,1.10,TRUE,2027-03-01 11:00:00+01,2027-03-01,[1],1,
            2,00600,,false,2027-03-01T10:00:00Z,2027-03-02,[],true,
            """
        );

        var prompt = await RunAsync($"import {file} --table t --key id --create");
        await RunAsync($"import {file} --table t --key id --create");

        Assert.Contains(
            "zip:string people:number? capital:boolean at:time day:string tags:array mixed:string none:string?",
            prompt.Error,
            StringComparison.Ordinal
        );
        Assert.StartsWith(
            """1={"zip":"20001","people":1.10,"capital":true,"at":"2027-03-01T10:00:00.000000Z","day":""",
            await RowsAsync("t"),
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData("-c key:string? -c n:number? -c any:any? -c o:object?", "_key,key,n,any,o\n")]
    [InlineData("", "key,value\n")]
    public async Task Export_runs_no_formula_and_imports_as_the_same_rows(string columns, string header)
    {
        string[] texts =
        [
            "",
            " ",
            "=1+1",
            "'=1",
            "''-",
            " @a",
            "+",
            "'",
            "null",
            "7",
            "\"",
            "\"a\"",
            "a,b;\r\n",
            "é😀\uFFFD",
        ];
        string[] numbers = ["null", "-1.10", "12345678901234567890123", "1e400"];
        var quoted = texts.Select(static text => JsonSerializer.Serialize(text));
        var values = quoted.Append("null").ToArray();
        foreach (var table in (string[])["a", "b"])
        {
            await RunAsync($"table create {table} {columns}");
        }

        foreach (var (at, text) in values.Concat(numbers).Append("[true]").Index())
        {
            var key = Uri.EscapeDataString(at > 0 && at < texts.Length ? texts[at] : $"k{at}");
            var named = values[at % values.Length];
            var row = $$"""{"key":{{named}},"n":{{numbers[at % 4]}},"any":{{text}},"o":{"a":{{text}} } }""";
            Assert.Equal(201, (await _node.SendAsync("PUT", $"/v1/tables/a/rows/{key}", row)).Status);
        }

        var csv = (await RunAsync("row list a --csv")).Out;
        await RunAsync($"import {FileOf(csv)} --table b");

        Assert.StartsWith(header, csv, StringComparison.Ordinal);
        Assert.DoesNotMatch("(^|\n|,)\"? *[=+@]", csv);
        Assert.Equal(await RowsAsync("a"), await RowsAsync("b"));
    }

    [Fact]
    public async Task Rows_share_revisions_and_a_rejected_one_is_found_among_them()
    {
        await RunAsync($"table create t {Towns}");
        var before = _node.Store.Applied.Revision;
        var lines = Enumerable
            .Range(0, 2_010)
            .Select(static at => $"{(at == 2_005 ? new string('k', 1_025) : $"{at}")},a,1\n");

        var prompt = await RunAsync(
            $"import {FileOf("key,name,people\n" + string.Concat(lines) + "7,b,1")} --table t --skip-refused",
            ExitCodes.Rejected
        );

        Assert.Equal("2010 rows written, 1 refused", prompt.Out.Trim());
        Assert.Contains("on line 2007 is left out", prompt.Error, StringComparison.Ordinal);
        Assert.Contains("1 row was written over a row with the same key", prompt.Error, StringComparison.Ordinal);
        Assert.Equal(2 + 10, _node.Store.Applied.Revision - before);
    }

    [Theory, InlineData(""), InlineData("--json")]
    public async Task Repeated_keys_in_one_transaction_are_counted(string option)
    {
        var prompt = await RunAsync($"import {FileOf("key,a\n1,x\n2,x\n1,y\n1,z")} --table t --create {option}");

        Assert.Contains("2 rows were written over a row with the same key", prompt.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", 2)]
    [InlineData("--batch", 1)]
    public async Task Rows_of_JSON_share_a_revision_only_on_request(string option, int revisions)
    {
        var before = _node.Store.Applied.Revision;

        await RunAsync($"import {FileOf("""{"key":"a","value":1} {"key":"b","value":2}""")} {option}");

        Assert.Equal(revisions, _node.Store.Applied.Revision - before);
    }

    [Fact]
    public async Task JSON_with_a_byte_order_mark_is_JSON_under_any_name()
    {
        await RunAsync($"import {FileOf('\uFEFF' + """{"key":"a","value":1}""")}");

        Assert.Equal("1", (await _node.GetAsync("/v1/kv/a")).Text);
    }

    private string FileOf(string text, Encoding? encoding = null)
    {
        var path = Path.Combine(_folder.FullName, "rows.csv");
        File.WriteAllBytes(path, (encoding ?? Encoding.UTF8).GetBytes(text));
        return path;
    }

    private async Task<string> RowsAsync(string table)
    {
        var rows = (await _node.GetAsync($"/v1/tables/{table}/rows?limit=100"))
            .Json.GetProperty("items")
            .EnumerateArray();
        return string.Join(
            ' ',
            rows.Select(static row => $"{row.GetProperty("key")}={JsonSerializer.Serialize(row.GetProperty("value"))}")
        );
    }

    private async Task<Prompt> RunAsync(string words, int exitCode = ExitCodes.Ok)
    {
        var prompt = new Prompt { Endpoints = _node.Self.Url.AbsoluteUri };
        var actual = await prompt.RunAsync(words.Split(' ', StringSplitOptions.RemoveEmptyEntries));
        Assert.True(actual == exitCode, $"{words}: {actual} {prompt.Error}");
        return prompt;
    }
}

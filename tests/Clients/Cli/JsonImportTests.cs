using System.Text;
using RaftCluster.Cli;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Cli;

/// <summary><c>raftctl import</c> of ordinary JSON objects, at a real node.</summary>
public sealed class JsonImportTests : IAsyncLifetime
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory();
    private TestNode _node = null!;

    public async ValueTask InitializeAsync() => _node = await TestNode.LeaderAsync();

    public ValueTask DisposeAsync()
    {
        _folder.Delete(recursive: true);
        return _node.DisposeAsync();
    }

    [Theory]
    [InlineData(
        """[{"id":1,"n":1.10},{"id":2,"n":1e400}]""",
        "--key id",
        "id:number n:number",
        """1={"id":1,"n":1.10} 2={"id":2,"n":1e400}"""
    )]
    [InlineData(
        """{"id":12345678901234567890123}""",
        "--key id",
        "id:number",
        """12345678901234567890123={"id":12345678901234567890123}"""
    )]
    [InlineData(
        "{\"id\":\"a\"}\r\n\r\n{\"id\":\"b\",\"late\":{\"x\":[null]}}",
        "--key id",
        "id:string late:object?",
        """a={"id":"a","late":null} b={"id":"b","late":{"x":[null]}}"""
    )]
    [InlineData(
        """[{"x":"7","y":null},{"x":7,"y":null}]""",
        "--generate-keys number",
        "x:any y:any?",
        """000000001={"x":"7","y":null} 000000002={"x":7,"y":null}"""
    )]
    [InlineData(
        """[{"key":"a","value":"1","owner":"Ada"}]""",
        "--key key",
        "key:string value:string owner:string",
        """a={"key":"a","value":"1","owner":"Ada"}"""
    )]
    [InlineData(
        """[{"items":[{"a":1}],"header":true,"id":1}]""",
        "--key id --skip-column id",
        "items:array header:boolean",
        """1={"items":[{"a":1}],"header":true}"""
    )]
    [InlineData(
        "// by hand\n[{\"a\":\"x/y\",\"b\":[2,/* c */],\"c\":3,},]",
        "--key a,c",
        "a:string b:array c:number",
        """x%2Fy/3={"a":"x/y","b":[2],"c":3}"""
    )]
    [InlineData(
        """{"id":1,"a":"2027-03-01T11:00:00+01:00","b":"2027-03-01T10:00:00.000000Z"}""",
        "--key id --column id:any",
        "id:any a:time b:time",
        """1={"id":1,"a":"2027-03-01T10:00:00.000000Z","b":"2027-03-01T10:00:00.000000Z"}"""
    )]
    [InlineData(
        """{"id":1.0,"n":"NA","s":"NA"} {"id":2,"n":5,"s":"NO"}""",
        "--key id",
        "id:number n:number? s:string",
        """1={"id":1.0,"n":null,"s":"NA"} 2={"id":2,"n":5,"s":"NO"}"""
    )]
    [InlineData(
        """{"key":"a","value":{"at":"2027-03-01T11:00:00Z"},"revision":1}""",
        "",
        "at:string",
        """a={"at":"2027-03-01T11:00:00Z"}"""
    )]
    [InlineData(
        """{"id":1,"xml:lang":"en"}""",
        "--key id",
        "'xml:lang' is not a valid column name",
        """1={"id":1,"xml:lang":"en"}"""
    )]
    [InlineData("""{"key":"a","value":{"x":1}} {"key":"b","value":{}}""", "", "without columns", """a={"x":1} b={}""")]
    [InlineData("[id],x\n1,a", "--key [id]", "[id]:number? x:string", """1={"[id]":1,"x":"a"}""")]
    public async Task File_or_pipe_creates_a_table_with_every_value(
        string json,
        string options,
        string columns,
        string rows
    )
    {
        var file = await RunAsync($"import {FileOf(json, Encoding.Unicode)} --table t --create {options}");
        await RunAsync($"import - --table u --create {options}", input: json);

        Assert.Contains(columns, file.Error, StringComparison.Ordinal);
        Assert.Equal(rows, await RowsAsync("t"));
        Assert.Equal(rows, await RowsAsync("u"));
    }

    [Theory]
    [InlineData("""[{"id":1},{"id":2,"a":1,"a":2}]""", "--key id", "'2' on line 1 (element 2)", "'a'")]
    [InlineData("""{"id":1,"a":[{"b":1,"\u0062":2}]}""", "--key id", "line 1", "twice")]
    [InlineData("{\"id\":1}\n{\"ID\":2}", "--key id", "line 2", "no field 'id'")]
    [InlineData("""[{"id":null}]""", "--key id", "element 1", "its key is empty")]
    [InlineData("""[{"id":{"$oid":"1"}}]""", "--key id", "element 1", "--generate-keys")]
    [InlineData("""[{"id":1},{"id":"1"}]""", "--key id", "element 2", "the same key")]
    [InlineData("""[{"id":1,"a":"\ud800"}]""", "--key id", "element 1", "surrogate")]
    [InlineData("""[{"id":1},7]""", "--key id", "after object 1", "must be a JSON object")]
    [InlineData("[{\"id\":1},\n", "--key id", "line 2", "is not JSON")]
    [InlineData("""{"total":1,"data":[{"id":1}]}""", "--key id", "'total, data'", "jq .data FILE")]
    [InlineData("""[{"id":1,"name":"Ada"}]""", "", "--key", "'id, name'")]
    [InlineData("""[{"id":1,"n":"5"}]""", "--key id --column n:number", "element 1", "type number")]
    [InlineData("""[{"n":5},{"n":"lost"},{"n":7}]""", "--generate-keys number", "element 2", "--column 'n:any'")]
    [InlineData("""[{"id":1}]""", "--key id --column n:number", "'n'", "--column")]
    [InlineData("""[{"id":1,"secret":2}]""", "--key id --skip-column secert", "'secert'", "--skip-column")]
    [InlineData("""{"key":"a","value":{"secret":2}}""", "--skip-column secret", "'secret'", "can't remove")]
    [InlineData("[]", "--key id", "no rows", "raftctl table create")]
    public async Task Bad_file_is_explained_and_creates_no_table(string json, string options, string where, string why)
    {
        var prompt = await RunAsync($"import {FileOf(json)} --table t --create {options}", ExitCodes.Usage);

        Assert.Contains(where, prompt.Error, StringComparison.Ordinal);
        Assert.Contains(why, prompt.Error, StringComparison.Ordinal);
        Assert.Equal(404, (await _node.GetAsync("/v1/tables/t")).Status);
    }

    [Theory]
    [InlineData("""{"id":2,"name":"a","mayor":1}""", "'mayor', and the table has no such column")]
    [InlineData("""{"id":2,"name":null}""", "needs a nullable column")]
    [InlineData("""{"id":2}""", "lacks the column 'name'")]
    [InlineData("""{"id":2,"name":"a","at":"May"}""", "'at' has '\"May\"'")]
    public async Task Last_row_that_does_not_fit_the_table_writes_nothing(string last, string why)
    {
        await RunAsync("table create t -c name:string -c at:time?");

        var prompt = await RunAsync(
            $"import {FileOf("""{"id":1,"name":"a"}""" + last)} --table t --key id",
            ExitCodes.Usage
        );

        Assert.Contains(why, prompt.Error, StringComparison.Ordinal);
        Assert.Equal("", await RowsAsync("t"));
    }

    [Theory]
    [InlineData("", ExitCodes.Usage, """1={"name":"Oslo","people":7}""")]
    [InlineData("--replace", ExitCodes.Ok, """1={"name":"Bergen","people":null}""")]
    public async Task Column_that_the_objects_lack_is_reset_only_on_request(string option, int exitCode, string rows)
    {
        const string Bergen = """{"id":1,"name":"Bergen"}""";
        await RunAsync("table create t -c name:string -c people:number?");
        await RunAsync("import - --table t --key id", input: """{"id":1,"name":"Oslo","people":7}""");

        await RunAsync($"import {FileOf(Bergen)} --table t --key id {option}", exitCode);
        await RunAsync($"import - --table t --key id {option}", exitCode, Bergen);

        Assert.Equal(rows, await RowsAsync("t"));
    }

    [Fact]
    public async Task Export_whose_last_row_does_not_fit_the_table_writes_nothing()
    {
        await RunAsync("table create t -c n:number");

        var prompt = await RunAsync(
            "import - --table t",
            ExitCodes.Usage,
            """{"key":"a","value":{"n":1}} {"key":"b","value":{"n":"x"}}"""
        );

        Assert.Contains("type number", prompt.Error, StringComparison.Ordinal);
        Assert.Equal("", await RowsAsync("t"));
    }

    [Fact]
    public async Task Sparse_objects_share_a_revision_and_can_be_imported_again()
    {
        var import = $"import {FileOf("""[{"id":1},{"id":2,"a":1}]""")} --table t --key id --create --json";
        await RunAsync(import);
        var before = _node.Store.Applied.Revision;

        var again = await RunAsync(import);

        Assert.Equal("""{"written":2,"kept":0,"leased":0,"formats":["json"]}""", again.Out.Trim());
        Assert.Equal(before + 1, _node.Store.Applied.Revision);
    }

    private string FileOf(string text, Encoding? encoding = null)
    {
        var path = Path.Combine(_folder.FullName, "rows");
        File.WriteAllText(path, text, encoding ?? Encoding.UTF8);
        return path;
    }

    private async Task<string> RowsAsync(string table) =>
        string.Join(
            ' ',
            from row in (await _node.GetAsync($"/v1/tables/{table}/rows")).Json.GetProperty("items").EnumerateArray()
            select $"{row.GetProperty("key")}={row.GetProperty("value").GetRawText()}"
        );

    private async Task<Prompt> RunAsync(string words, int exitCode = ExitCodes.Ok, string input = "")
    {
        var prompt = new Prompt { Endpoints = _node.Self.Url.AbsoluteUri, Input = input };
        var actual = await prompt.RunAsync(words.Split(' ', StringSplitOptions.RemoveEmptyEntries));
        Assert.True(actual == exitCode, $"{words}: {actual} {prompt.Error}");
        return prompt;
    }
}

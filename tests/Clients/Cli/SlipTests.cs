using System.Text;
using RaftCluster.Cli;
using RaftCluster.Node.Consensus;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Cli;

/// <summary>Slips at a prompt do no harm, and the message names the cause.</summary>
public sealed class SlipTests : IAsyncLifetime
{
    private readonly string _file = Path.GetTempFileName();
    private TestNode _node = null!;

    public async ValueTask InitializeAsync() => _node = await TestNode.LeaderAsync();

    public async ValueTask DisposeAsync()
    {
        File.Delete(_file);
        await _node.DisposeAsync();
    }

    [Theory]
    [InlineData("put k --tll=30s", "did you mean '--ttl'?")]
    [InlineData("put --tll=30s k", "did you mean '--ttl'?")]
    [InlineData("append k --jsno", "did you mean '--json'?")]
    [InlineData("put k -h", "asks for help")]
    [InlineData("append k --help", "asks for help")]
    public async Task Option_in_the_place_of_a_piped_value_writes_nothing(string line, string said)
    {
        var (code, _, error) = await RunAsync(line, "new");

        Assert.Equal(ExitCodes.Usage, code);
        Assert.Contains(said, error, StringComparison.Ordinal);
        Assert.Equal(0, (await _node.GetAsync("/v1/kv?count=true")).Json.GetProperty("count").GetInt32());
    }

    [Theory]
    [InlineData("lock g --guard kv/jobs/ -- true", "--guard-table kv --guard 'jobs/'")]
    [InlineData("lock g --guard orders/eu/ -- true", "--guard-table orders --guard 'eu/'")]
    [InlineData("lock g --guard a/,b/ -- true", "It is not a list")]
    [InlineData("lock g --guard a/ --guard-table order -- true", "no table 'order'")]
    [InlineData("token create w --role write --on web/", "--on 'kv/web/'")]
    [InlineData("lock g --guard jobs/ -- true", null)]
    [InlineData("token create w --role write --on kv/web/ --on orders --on $locks/a", null)]
    public async Task Guard_or_limit_that_likely_means_no_row_is_warned_of(string line, string? said)
    {
        _ = await _node.SendAsync("PUT", "/v1/tables/orders", "{}");
        var command = OperatingSystem.IsWindows() ? "cmd /c exit 0" : "true";

        var (code, _, error) = await RunAsync(line.Replace("true", command, StringComparison.Ordinal));

        // This node requires no token, which is a warning of its own.
        var warnings = error
            .Split('\n')
            .Where(one => one.Length > 0 && !one.Contains("requires no token", StringComparison.Ordinal));
        Assert.Equal((ExitCodes.Ok, said is null), (code, !warnings.Any()));
        Assert.Contains(said ?? "", error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("table create t -c a:string=\e[2J", "table list")]
    [InlineData("token create t --role read --on kv/\e[2J", "token list")]
    [InlineData("put a b", "get \e[2J")]
    public async Task Control_characters_reach_no_terminal(string write, string read)
    {
        Assert.Equal(ExitCodes.Ok, (await RunAsync(write)).Code);

        var (_, output, error) = await RunAsync(read);

        Assert.Contains("\\u001b[2J", output + error, StringComparison.Ordinal);
        Assert.DoesNotContain('\e', output + error);
    }

    [Fact]
    public async Task Token_list_judges_expiry_by_the_terminal_clock()
    {
        Assert.Equal(ExitCodes.Ok, (await RunAsync("token create t --role read --expires 2100-01-01T00:00:00Z")).Code);
        var later = new Prompt { Endpoints = _node.Self.Url.ToString() };
        later.Time.Advance(TimeSpan.FromDays(200 * 365));

        Assert.Equal(ExitCodes.Ok, await later.RunAsync("token", "list"));
        Assert.Contains("expired: 2100", later.Out, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Repeated_token_commands_warn_or_change_nothing()
    {
        const string create = "token create web --role read";
        Assert.StartsWith("web.", (await RunAsync($"{create} --if-missing")).Output, StringComparison.Ordinal);
        var revision = _node.Store.Applied.Revision;

        var (code, output, _) = await RunAsync($"{create} --if-missing");

        Assert.Equal((ExitCodes.Ok, "", revision), (code, output, _node.Store.Applied.Revision));
        Assert.Contains("no longer works", (await RunAsync(create)).Error, StringComparison.Ordinal);
        Assert.Equal(ExitCodes.Ok, (await RunAsync("token revoke web --if-exists")).Code);
        Assert.Equal(ExitCodes.NotFound, (await RunAsync("token revoke web")).Code);
        Assert.Equal(ExitCodes.Ok, (await RunAsync("token revoke web --if-exists")).Code);
    }

    [Theory]
    [InlineData("token enable web", ExitCodes.Ok)]
    [InlineData("token enable-role web", ExitCodes.NotFound)]
    [InlineData("issuer enable web", ExitCodes.NotFound)]
    public async Task Enabling_finds_only_its_own_kind(string line, int code)
    {
        await RunAsync("token create web --role read");

        Assert.Equal(code, (await RunAsync(line)).Code);
    }

    [Theory]
    [InlineData("member remove n9", true)]
    [InlineData("member replace n9 n1 http://127.0.0.1:3 127.0.0.1:4", true)]
    [InlineData("member replace n9 n8 http://127.0.0.1:3 127.0.0.1:4", false)]
    public async Task Absent_member_is_an_error_without_if_exists(string line, bool isDone)
    {
        _node.Consensus.AnswerToChange = _ => new MembershipResponse.Rejected(MembershipRejection.NoSuchMember, "none");

        Assert.NotEqual(ExitCodes.Ok, (await RunAsync(line)).Code);
        Assert.Equal(isDone, (await RunAsync($"{line} --if-exists")).Code == ExitCodes.Ok);
    }

    [Fact]
    public async Task Import_beyond_a_quota_says_to_raise_it()
    {
        _ = await RunAsync("table create t --max-rows 1");

        var (_, _, error) = await RunAsync("import - --table t", """{"key":"a","value":{}} {"key":"b","value":{}}""");

        Assert.Contains("Raise the quota first", error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Import_reads_files_that_were_put_together()
    {
        var (code, output, _) = await RunAsync(
            "import - --format raftctl",
            "[{\"key\":\"a\",\"value\":\"1\"}]\r\n\uFEFF{\"key\":\"b\",\"value\":\"\uFEFF2\"}\uFEFF"
        );

        Assert.Equal((ExitCodes.Ok, "2 rows written"), (code, output.Trim()));
        Assert.Equal("\uFEFF2", (await _node.GetAsync("/v1/kv/b")).Text);
    }

    [Fact]
    public async Task Definition_is_read_from_a_file_that_is_named_without_a_sign()
    {
        await File.WriteAllTextAsync(_file, """{"maxRows":5}""", TestContext.Current.CancellationToken);

        Assert.Equal(ExitCodes.Ok, (await RunAsync($"table create t --definition {_file}")).Code);

        Assert.Equal(5, (await _node.GetAsync("/v1/tables/t")).Json.GetProperty("maxRows").GetInt32());
    }

    [Fact]
    public async Task Comments_and_trailing_commas_are_read()
    {
        Assert.Equal(
            ExitCodes.Ok,
            (await RunAsync("table create t --definition -", "{ // none yet\n\"maxRows\":5,}")).Code
        );
        Assert.Equal(
            ExitCodes.Ok,
            (
                await RunAsync(
                    "txn -",
                    """{"then":[{"op":"put","table":"t","key":"a","value":{"n":9007199254740993,"u":"a//b"}},/**/],}"""
                )
            ).Code
        );

        Assert.Equal("""{"n":9007199254740993,"u":"a//b"}""", (await _node.GetAsync("/v1/tables/t/rows/a")).Text);
    }

    [Fact]
    public async Task Conflict_is_resolved_with_a_file_named_as_other_values_are()
    {
        await File.WriteAllTextAsync(_file, """{"n":2}""", TestContext.Current.CancellationToken);
        _ = await RunAsync("table create t --leaderless --conflicts record");
        _ = await RunAsync("row put t k {}");

        Assert.Equal(ExitCodes.Ok, (await RunAsync($"conflict resolve t/k --value @{_file}")).Code);

        Assert.Equal("""{"n":2}""", (await _node.GetAsync("/v1/tables/t/rows/k")).Text);
    }

    [Theory]
    [InlineData("record")]
    [InlineData("prompt")]
    public async Task Resolved_row_without_a_leader_still_expires(string rule)
    {
        _ = await RunAsync($"table create t --leaderless --conflicts {rule}");
        _ = await RunAsync("row put t k {} --ttl 1h");
        _ = await RunAsync("row put t k {} --ttl 1h");

        Assert.Equal(ExitCodes.Ok, (await RunAsync("""conflict resolve t/k --value {"n":2}""")).Code);

        var row = await _node.GetAsync("/v1/tables/t/rows/k");
        Assert.Equal(("""{"n":2}""", true), (row.Text, row["Raft-Ttl"] is not null));
    }

    [Theory]
    [InlineData("{}", """{"n":1}""", false)]
    [InlineData("{}", """{"n":2}""", true)]
    [InlineData("{}", """{"n":3}""", false)]
    [InlineData("""{"ttl":"5m"}""", """{"n":1}""", false)]
    [InlineData("""{"ttl":"5m"}""", """{"n":2}""", true)]
    public async Task Resolved_row_has_the_expiry_of_the_version_taken(string leaderless, string value, bool expires)
    {
        _ = await _node.SendAsync("PUT", "/v1/tables/t", $$"""{"leaderless":{{leaderless}},"conflicts":"record"}""");
        _ = await _node.SendAsync("PUT", "/v1/tables/t/rows/k?ttl=never", """{"n":1}""");
        _ = await _node.SendAsync("PUT", "/v1/tables/t/rows/k?ttl=1h", """{"n":2}""");

        Assert.Equal(ExitCodes.Ok, (await RunAsync($"conflict resolve t/k --value {value}")).Code);

        var row = await _node.GetAsync("/v1/tables/t/rows/k");
        Assert.Equal((value, expires), (row.Text, row["Raft-Ttl"] is not null));
    }

    [Fact]
    public async Task Add_names_the_line_end_behind_a_number()
    {
        _ = await RunAsync("put n -", "5\n");

        var (code, _, error) = await RunAsync("add n 1");

        Assert.Equal(ExitCodes.Rejected, code);
        Assert.Contains("5 plus a newline", error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("NULL", "did you mean a column that may be null")]
    [InlineData("uuid4", "did you mean \"uuid\"")]
    [InlineData("""{"constant":"NULL"}""", null)]
    public async Task Default_of_another_database_gets_a_proposal(string word, string? said)
    {
        var (code, _, error) = await RunAsync($"table create t -c a:string={word}");

        Assert.Equal(ExitCodes.Ok, code);
        Assert.Contains(said ?? "", error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Filter_for_null_finds_the_word_too_where_any_type_may_be()
    {
        _ = await RunAsync("table create t");
        _ = await RunAsync(
            "import - --table t",
            """{"key":"a","value":{"z":"null"}} {"key":"b","value":{"z":null}} {"key":"c","value":{"z":1}}"""
        );

        Assert.Equal("a\nb\n", (await RunAsync("row list t --keys --where z:eq:null")).Output);
        Assert.Equal("c\n", (await RunAsync("row list t --keys --where z:ne:null")).Output);
    }

    [Fact]
    public async Task Parameter_version_is_taken_for_rev_and_never_for_session()
    {
        Assert.Contains(
            "did you mean rev?",
            (await _node.GetAsync("/v1/kv/a?version=1")).Text,
            StringComparison.Ordinal
        );
        Assert.DoesNotContain(
            "did you mean",
            (await _node.SendAsync("PUT", "/v1/kv/a?version=1", "x")).Text,
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData("doctor -e ", "--endpoints must begin with http://")]
    [InlineData("site add us ", "URLs of us must begin with http://")]
    public async Task Port_without_TLS_is_named_with_the_address_that_is_wrong(string line, string said)
    {
        string output;
        string error;
        do
        {
            // .NET limits a handshake by the machine's clock. One that it has given up says nothing about the port.
            (_, output, error) = await RunAsync($"{line}https://{_node.Self.Url.Authority} --timeout 2s");
        } while (HasTimedOut(output + error));

        Assert.Contains(said, output + error, StringComparison.Ordinal);
        Assert.DoesNotContain("start it again", output, StringComparison.Ordinal);

        static bool HasTimedOut(string text) =>
            text.Contains("in time", StringComparison.Ordinal)
            || text.Contains("ConnectTimeout", StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("put k @")]
    [InlineData("import ")]
    [InlineData("get k --token-file ")]
    public async Task Named_pipe_without_a_writer_can_be_given_up(string line)
    {
        Needs.Unix("mkfifo");
        File.Delete(_file);
        using (var make = System.Diagnostics.Process.Start("mkfifo", [_file]))
        {
            await make.WaitForExitAsync(TestContext.Current.CancellationToken);
        }

        using var stop = new CancellationTokenSource(TimeSpan.FromMilliseconds(100));
        var prompt = new Prompt { Endpoints = _node.Self.Url.ToString(), Stop = stop.Token };

        Assert.Equal(ExitCodes.Interrupted, await prompt.RunAsync((line + _file).Split(' ')));

        Assert.Contains("nothing was sent", prompt.Error, StringComparison.Ordinal);
        // Lets the thread go that still waits for a writer.
        await new FileStream(_file, FileMode.Open, FileAccess.ReadWrite, FileShare.ReadWrite).DisposeAsync();
    }

    private async Task<(int Code, string Output, string Error)> RunAsync(string line, string input = "")
    {
        using var bytes = new MemoryStream(Encoding.UTF8.GetBytes(input));
        var prompt = new Prompt { Endpoints = _node.Self.Url.ToString(), In = bytes };
        return (await prompt.RunAsync(line.Split(' ')), prompt.Out, prompt.Error);
    }
}

using System.Text.Json;
using RaftCluster.Cli;

namespace RaftCluster.Tests.Cli;

public sealed class UsageTests
{
    public static TheoryData<string, string> Wrong =>
        new()
        {
            { "", "command" },
            { "frobnicate", "frobnicate" },
            { "get", "Required argument 'key' missing" },
            { "get a b", "'raftctl get' does not accept 'b'" },
            { "ls", "did you mean 'list'?" },
            { "PUT a b", "did you mean 'put'?" },
            { "tables list", "'raftctl' has no command 'tables'; did you mean 'table'?" },
            { "list config/", "--prefix config/ selects the keys with that prefix" },
            { "list --endpoint x", "did you mean '--endpoints'?" },
            { "list --limit 1,000", "--limit must be an integer, such as 1000, not '1,000'" },
            {
                "get a --consistency strong",
                "--consistency must be one of linearizable, session, bounded, local, not 'strong'"
            },
            { "get a --endpoints http://h:1/v1/kv", "must not include an API path: use http://h:1." },
            { "get a --rev soon", "soon" },
            { "get a --consistency perhaps", "perhaps" },
            { "get a --timeout 5parsecs", "'5parsecs' is not a duration" },
            { "get a --timeout 0s", "'0s' is not a duration" },
            { "get a --timeout 60d", "'60d' is too long; the maximum is 24d" },
            { "get a --endpoints ftp://x", "'ftp://x' is not an endpoint" },
            { "get a --endpoints ,", "must list at least one node" },
            { "put a v --if-match x", "'x' is not a revision" },
            { "put a v --if-match 0", "'0' is not a revision" },
            { "put a v --if-match 1 --if-none-match *", "can't be used together" },
            { "put a v --durability strong", "strong" },
            { "delete", "Specify a key" },
            { "delete a --prefix b", "Specify a key" },
            { "delete --prefix", "--prefix" },
            { "list --limit many", "many" },
            { "list --limit", "--limit" },
            { "up --nodes three", "three" },
            { "delete --prefix a --all", "choose one" },
            { "list --rev 3 --at 2030-01-31T18:00:00Z", "--rev and --at can't be used together" },
            { "get a --at 14:04", "--at takes a time such as '10m ago'" },
            { "delete --table inv --prefix 1", "write 'raftctl row delete TABLE'" },
            { "table show users", "did you mean 'get'" },
            { "row delete users", "Specify a key, --prefix or --all" },
            { "list --limit 0", "--limit must be 1 or more" },
            { "up --nodes 0", "--nodes must be from 1 to 9" },
            { "up --replicas 33", "--replicas must be from 0 to 32" },
            { "up --http-port 70000", "--http-port must be from 1 to" },
            { "put a v --ttl 1s --lease 4", "--ttl and --lease can't be used together" },
            { "put a v --fence jobs", "'jobs' is not a fencing token" },
            { "put a v --idempotency-key a☕", "printable ASCII" },
            { "add a one", "'one' is not a number" },
            { "add a 1 --table t", "must be used together" },
            { "table create t --column n", "'n' is not a valid column" },
            { "table create t --column n:integer", "type one of string, number" },
            { "table create t --max-rows few", "--max-rows must be an integer from 0, or none" },
            { "table create t --max-bytes -1", "--max-bytes must be a number of bytes, or one with a unit" },
            { "table create t --definition {} --column n:any", "--definition is the complete definition" },
            { "table create t --definition [1]", "the definition must be a JSON object, not an array" },
            { "row put t 1 {", "the row: line 1, byte 2, is not JSON" },
            { "row put t 1 7", "the row must be a JSON object, not a number" },
            { "row list t --where age:18", "'age:18' is not a filter" },
            { "txn", "Required argument 'file' missing" },
            { "lease grant", "Required argument 'ttl' missing" },
            { "lease get 0", "must be a positive integer" },
            { "lease get x", "'x' is not a lease id" },
            { "lock", "Required argument 'name' missing" },
            { "lock jobs", "Required argument 'command' missing" },
            { "lock jobs --ttl 0s -- true", "'0s' is not a duration" },
            { "lock release jobs", "Specify which holder to release" },
            { "lock release jobs --force --owner me", "Specify which holder to release" },
            { "lock jobs systemctl status nginx", "raftctl lock NAME -- COMMAND" },
            { "lock jobs ./clean release x", "raftctl lock NAME -- COMMAND" },
            { "lock jobs status", "raftctl lock NAME -- COMMAND" },
            { "lock jobs ls -l", "raftctl lock NAME -- COMMAND" },
            { "lock jobs sh -- -c true", "raftctl lock NAME -- COMMAND" },
            { "lock -- echo touch made", "The name is missing before '--'" },
            { "elect --value me -- echo touch made", "The name is missing before '--'" },
            { "get a --endpoints=", "must list at least one node" },
            { "elect boss -- true", "--value" },
            { "elect boss --value x ./follow the leader now", "raftctl elect NAME --value TEXT -- COMMAND" },
            { "elect boss --value x true", "raftctl elect NAME --value TEXT -- COMMAND" },
            { "member", "command" },
            { "member add", "Required argument 'id' missing" },
            { "member add n4", "Required argument 'url' missing" },
            { "member add n4 http://127.0.0.1:1", "Required argument 'peer' missing" },
            { "member add n4 u p --promote soon", "--promote must be auto, manual or never" },
            { "member promote", "Required argument 'id' missing" },
            { "member demote", "Required argument 'id' missing" },
            { "member demote n1 n2", "'raftctl member demote' does not accept 'n2'" },
            { "member move n1", "Specify --url, --peer or both" },
            { "member remove", "Required argument 'id' missing" },
            { "member remove n1 --force", "--force" },
            { "member replace n1 n2 u", "Required argument 'peer' missing" },
            { "member replace n1 n2 u p --within soon", "'soon' is not a duration" },
            { "member expel n1", "expel" },
            { "rolling-restart --within soon", "'soon' is not a duration" },
            { "rolling-restart n1", "'raftctl rolling-restart' does not accept 'n1'" },
        };

    [Theory]
    [MemberData(nameof(Wrong))]
    public async Task A_wrong_command_line_is_told_and_ends_with_2(string line, string said)
    {
        var prompt = new Prompt();

        Assert.Equal(ExitCodes.Usage, await prompt.RunAsync(line.Split(' ', StringSplitOptions.RemoveEmptyEntries)));
        Assert.Contains(said, prompt.Error, StringComparison.Ordinal);
        Assert.StartsWith("raftctl: ", prompt.Error, StringComparison.Ordinal);
        Assert.Empty(prompt.Out);
    }

    [Fact]
    public async Task An_empty_prefix_is_everything_and_wants_to_be_called_so()
    {
        var prompt = new Prompt();

        Assert.Equal(ExitCodes.Usage, await prompt.RunAsync("delete", "--prefix", ""));
        Assert.Contains("add --all", prompt.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Of_an_empty_key_it_is_said_that_it_is_the_key()
    {
        var prompt = new Prompt();

        Assert.Equal(ExitCodes.Usage, await prompt.RunAsync("put", "", "v"));
        Assert.StartsWith("raftctl: The key is empty", prompt.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_unencodable_key_is_wrong_usage_and_nothing_is_sent()
    {
        var prompt = new Prompt();

        Assert.Equal(ExitCodes.Usage, await prompt.RunAsync("row", "put", "t", new string('k', 1025), "{}"));
        Assert.Contains("at most 1024 bytes", prompt.Error, StringComparison.Ordinal);
        Assert.DoesNotContain("Parameter", prompt.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Help_names_the_commands_and_the_exit_codes()
    {
        var prompt = new Prompt();

        Assert.Equal(ExitCodes.Ok, await prompt.RunAsync("--help"));
        foreach (
            var word in (string[])
                ["up", "status", "get", "put", "delete", "list", "--endpoints", "RAFT_ENDPOINTS", "outcome unknown"]
        )
        {
            Assert.Contains(word, prompt.Out, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task Every_exit_code_is_explained()
    {
        var prompt = new Prompt();

        Assert.Equal(ExitCodes.Ok, await prompt.RunAsync("exit-codes"));
        var declared = typeof(ExitCodes)
            .GetFields()
            .Where(field => field.IsLiteral)
            .Select(field => (int)field.GetRawConstantValue()!);
        var told = prompt
            .Out.Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .Select(line => int.Parse(line.AsSpan(0, 3), provider: null));
        Assert.Equal(declared.Order(), told.Order());
    }

    [Fact]
    public async Task Programs_are_told_the_exit_codes_as_JSON()
    {
        var prompt = new Prompt();

        Assert.Equal(ExitCodes.Ok, await prompt.RunAsync("exit-codes", "--json"));
        var told = JsonElement
            .Parse(prompt.Out)
            .EnumerateArray()
            .Select(line => (line.GetProperty("code").GetInt32(), line.GetProperty("meaning").GetString()!));
        Assert.Equal(ExitCodes.All, told);
    }

    [Theory]
    [InlineData("500ms", 500)]
    [InlineData("10s", 10_000)]
    [InlineData("10", 10_000)]
    [InlineData("1.5m", 90_000)]
    [InlineData("1h", 3_600_000)]
    [InlineData("1h30m", 5_400_000)]
    [InlineData("5 min", 300_000)]
    [InlineData("12H", 43_200_000)]
    [InlineData("7d", 604_800_000)]
    public void Times_are_read(string text, int milliseconds)
    {
        Assert.True(Durations.TryParse(text, out var read));
        Assert.Equal(milliseconds, read.TotalMilliseconds);
    }

    [Theory]
    [InlineData("")]
    [InlineData("s")]
    [InlineData("-1s")]
    [InlineData("1e9s")]
    [InlineData("1 parsec")]
    public void Other_times_are_not(string text) => Assert.False(Durations.TryParse(text, out _));
}

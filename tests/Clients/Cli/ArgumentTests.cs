using System.CommandLine;
using RaftCluster.Cli;
using RaftCluster.Tests.Node.Http;

namespace RaftCluster.Tests.Cli;

/// <summary>An argument means what was typed, in every command and for every option.</summary>
public sealed class ArgumentTests : IAsyncLifetime
{
    private const string Piped = "the script's next lines";

    private readonly string _file = Path.GetTempFileName();
    private TestNode _node = null!;

    public async ValueTask InitializeAsync()
    {
        _node = await TestNode.LeaderAsync();
        await File.WriteAllTextAsync(_file, """{"private":1}""", TestContext.Current.CancellationToken);
    }

    public async ValueTask DisposeAsync()
    {
        File.Delete(_file);
        await _node.DisposeAsync();
    }

    [Fact]
    public void No_flag_takes_the_next_word_or_a_value()
    {
        var root = CommandTree.Root();
        foreach (var (path, flag) in OptionsOf(root).Where(static each => each.Option.ValueType == typeof(bool)))
        {
            var words = OptionWords.Disambiguate(root, [.. path, flag.Name, "false"], out var error);

            Assert.Null(error);
            var taken = root.Parse(words, Raftctl.Grammar).GetResult(flag)!.Tokens;
            Assert.DoesNotContain("false", taken.Select(static word => word.Value));
            foreach (var suffix in (string[])["=1", "="])
            {
                _ = OptionWords.Disambiguate(root, [.. path, flag.Name + suffix], out error);
                Assert.StartsWith($"{flag.Name} takes no value", error, StringComparison.Ordinal);
            }
        }
    }

    [Fact]
    public void No_option_takes_another_word_for_an_empty_or_missing_value()
    {
        var root = CommandTree.Root();
        foreach (
            var (path, option) in OptionsOf(root).Where(static each => each.Option.Arity.MinimumNumberOfValues > 0)
        )
        {
            var words = OptionWords.Disambiguate(root, [.. path, $"{option.Name}=", "next"], out var error);

            Assert.Null(error);
            Assert.Equal("", root.Parse(words, Raftctl.Grammar).GetResult(option)!.Tokens[0].Value);
            _ = OptionWords.Disambiguate(root, [.. path, option.Name, "--json"], out error);
            Assert.StartsWith($"{option.Name} needs a value", error, StringComparison.Ordinal);
        }
    }

    [Fact]
    public void Every_write_whose_outcome_is_stored_takes_an_idempotency_key()
    {
        const string Expected =
            "add, append, conflict resolve, delete, device forget, index create, index drop, issuer create, "
            + "issuer delete, issuer enable, lease grant, lease revoke, lock release, put, row add, row add-element, "
            + "row delete, row insert, row patch, row put, row remove-element, row touch, site add, site check, "
            + "site failback, site failover, site name, site remove, table add-column, table create, table drop, "
            + "table drop-column, table ensure, table home, table join, table share, table unshare, token create, "
            + "token enable, token enable-role, token revoke, token set, txn";

        var found = OptionsOf(CommandTree.Root())
            .Where(static each => each.Option.Name == "--idempotency-key")
            .Select(static each => string.Join(' ', each.Path));

        Assert.Equal(Expected.Split(", "), found.Order(StringComparer.Ordinal));
    }

    [Theory]
    [InlineData("put -- k @FILE", "@FILE")]
    [InlineData("append -- k @FILE", "@FILE")]
    [InlineData("put k -- @@a", "@@a")]
    [InlineData("put -- k -", "-")]
    [InlineData("put -- k --json", "--json")]
    [InlineData("put k --json true", "true")]
    [InlineData("put k --hedge-writes false", "false")]
    [InlineData("put k --json=false v", "v")]
    [InlineData("put k --content-type= on", "on")]
    [InlineData("put k -", Piped)]
    [InlineData("put --file - -- k", Piped)]
    [InlineData("put --file FILE -- k", """{"private":1}""")]
    [InlineData("put k @FILE", """{"private":1}""")]
    public async Task Value_is_stored_as_it_was_meant(string line, string stored)
    {
        _ = await RunAsync(line, ExitCodes.Ok);

        Assert.Equal(WithFile(stored), (await _node.GetAsync("/v1/kv/k")).Text);
    }

    [Theory]
    [InlineData("put k", "<value> is missing")]
    [InlineData("put -- k", "<value> is missing")]
    [InlineData("append k --json", "is missing")]
    [InlineData("put k v --file FILE", "can't be used together")]
    [InlineData("put k -hello", "-h takes no value")]
    [InlineData("put k --ttl= 5s", "'' is not a duration")]
    [InlineData("delete --prefix= k", "Specify a key, --prefix or --all")]
    [InlineData("delete --prefix --json", "--prefix needs a value")]
    [InlineData("delete --prefix --yes", "--prefix needs a value")]
    [InlineData("put k v --idempotency-key --quiet", "--idempotency-key needs a value")]
    [InlineData("put k v --token-file=", "--token-file is empty")]
    [InlineData("put k --file=", "--file is empty")]
    [InlineData("import FILE --table=", "--table is empty")]
    [InlineData("export ", "<table> is empty")]
    [InlineData("export t ", "<file> is empty")]
    [InlineData("table create t --or-change --max-rows 9 --idempotency-key m", "use --if-match")]
    [InlineData("delete --json=1", "--json takes no value")]
    [InlineData("row put -- t k", "<json> is missing")]
    [InlineData("row put t k", "is not JSON")]
    [InlineData("row put -- t k @FILE", "is not JSON")]
    [InlineData("row patch -- t k @FILE", "is not JSON")]
    [InlineData("row insert -- t @FILE", "is not JSON")]
    public async Task Doubtful_line_changes_nothing(string line, string said)
    {
        _ = await RunAsync("table create t", ExitCodes.Ok);
        _ = await RunAsync("put k old", ExitCodes.Ok);
        var revision = _node.Store.Applied.Revision;

        Assert.Contains(said, (await RunAsync(line, ExitCodes.Usage)).Error, StringComparison.Ordinal);
        Assert.Equal(revision, _node.Store.Applied.Revision);
    }

    [Fact]
    public async Task Addition_that_is_repeated_with_its_key_counts_once()
    {
        _ = await RunAsync("table create t", ExitCodes.Ok);

        _ = await RunAsync("row add t k n 2 --idempotency-key one", ExitCodes.Ok);
        _ = await RunAsync("row add t k n 2 --idempotency-key one", ExitCodes.Ok);

        Assert.Equal("""{"n":2}""", (await _node.GetAsync("/v1/tables/t/rows/k")).Text);
    }

    [Fact]
    public async Task Key_that_cannot_protect_a_leaderless_sum_is_refused()
    {
        _ = await RunAsync("table create t --leaderless", ExitCodes.Ok);

        var prompt = await RunAsync("row add t k n 2 --idempotency-key one", ExitCodes.Usage);

        Assert.Contains("stores no keys", prompt.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Revocation_that_is_repeated_with_its_key_spares_a_newer_token()
    {
        _ = await RunAsync("token create web --role read", ExitCodes.Ok);
        _ = await RunAsync("token revoke web --idempotency-key one", ExitCodes.Ok);
        _ = await RunAsync("token create web --role read", ExitCodes.Ok);

        _ = await RunAsync("token revoke web --idempotency-key one", ExitCodes.Ok);

        Assert.Contains("web", (await RunAsync("token list", ExitCodes.Ok)).Out, StringComparison.Ordinal);
    }

    private static IEnumerable<(string[] Path, Option Option)> OptionsOf(Command command, params string[] path) =>
        command
            .Options.Select(option => (path, option))
            .Concat(command.Subcommands.SelectMany(inner => OptionsOf(inner, [.. path, inner.Name])));

    private string WithFile(string text) => text.Replace("FILE", _file, StringComparison.Ordinal);

    private async Task<Prompt> RunAsync(string line, int exitCode)
    {
        var prompt = new Prompt
        {
            Endpoints = _node.Self.Url.AbsoluteUri,
            Input = Piped,
            Clock = TimeProvider.System,
        };
        var actual = await prompt.RunAsync([.. line.Split(' ').Select(WithFile)]);
        Assert.True(actual == exitCode, $"exit code {actual}: {prompt.Error}");
        return prompt;
    }
}

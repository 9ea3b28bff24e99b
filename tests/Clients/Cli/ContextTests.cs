using System.IO.Pipes;
using System.Text;
using System.Text.Json;
using RaftCluster.Cli;

namespace RaftCluster.Tests.Cli;

/// <summary>The context prod names one node and a token. The other node belongs to no context.</summary>
public sealed class ContextTests : IAsyncLifetime
{
    private const string SavedToken = "Bearer secret";
    private const string OneVoter = """[{"id":"n1","role":"voter"}]""";

    private readonly string _folder = Directory.CreateTempSubdirectory("raft-context-").FullName;
    private readonly Dictionary<string, string> _variables = [];
    private FakeNode _prod = null!;
    private FakeNode _other = null!;

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private string ContextsPath => Path.Combine(_folder, ".config", "raftctl", "contexts.json");

    private string TokenPath => Path.Combine(_folder, "token");

    public async ValueTask InitializeAsync()
    {
        (_prod, _other) = (await FakeNode.StartAsync(), await FakeNode.StartAsync());
        foreach (var node in (FakeNode[])[_prod, _other])
        {
            _ = node.On("GET", "/v1/tables", 200, """{"items":[]}""");
            _ = node.On("POST", "/v1/compact", 200, """{"oldestRevision":7,"revision":9}""");
        }

        (_variables["HOME"], _variables["APPDATA"]) = (_folder, Path.Combine(_folder, ".config"));
        await File.WriteAllTextAsync(TokenPath, "secret\n", Cancellation);
        var relative = Path.GetRelativePath(Environment.CurrentDirectory, TokenPath);
        _ = await RunAsync(ExitCodes.Ok, "context", "add", "prod", "-e", _prod.Url, "--token-file", relative);
        _ = await RunAsync(ExitCodes.Ok, "context", "use", "prod");
    }

    public async ValueTask DisposeAsync()
    {
        await _prod.DisposeAsync();
        await _other.DisposeAsync();
        Directory.Delete(_folder, recursive: true);
    }

    [Fact]
    public async Task File_is_private_and_has_absolute_paths_but_no_token()
    {
        var text = await File.ReadAllTextAsync(ContextsPath, Cancellation);

        Assert.Equal(
            TokenPath,
            JsonElement.Parse(text).GetProperty("contexts")[0].GetProperty("tokenFile").GetString()
        );
        Assert.DoesNotContain("secret", text, StringComparison.Ordinal);
        if (!OperatingSystem.IsWindows())
        {
            Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(ContextsPath));
        }
    }

    [Theory]
    [InlineData("table list", "")]
    [InlineData("compact --keep 7", "raftctl: using the context prod\n")]
    [InlineData("compact --keep 7 --json", "")]
    public async Task Command_uses_the_context_and_names_it_if_it_writes(string line, string error)
    {
        var prompt = await RunAsync(ExitCodes.Ok, line.Split(' '));

        Assert.Equal([SavedToken], TokensAt(_prod));
        Assert.Equal(error, prompt.Error);
    }

    [Theory]
    [InlineData("-e OTHER", "")]
    [InlineData("-e OTHER", "RAFT_CONTEXT=prod")]
    [InlineData("", "RAFT_ENDPOINTS=OTHER")]
    public async Task Other_endpoints_win_and_do_not_get_the_token(string flags, string variables)
    {
        Set(variables);

        _ = await RunAsync(ExitCodes.Ok, Words($"table list {flags}"));

        Assert.Equal([null], TokensAt(_other));
    }

    [Theory]
    [InlineData("--context prod", "RAFT_ENDPOINTS=OTHER")]
    [InlineData("--json", "RAFT_ENDPOINTS=OTHER RAFT_CONTEXT=prod")]
    [InlineData("-e OTHER --context prod", "")]
    [InlineData("-e OTHER,PROD --context prod", "")]
    public async Task Command_that_names_two_clusters_sends_nothing(string flags, string variables)
    {
        Set(variables);

        var prompt = await RunAsync(ExitCodes.Usage, Words($"compact --keep 7 {flags}"));

        Assert.Contains("names nodes that are not in the context prod", prompt.Error, StringComparison.Ordinal);
        Assert.Empty(_prod.Requests.Concat(_other.Requests));
    }

    [Theory]
    [InlineData("", "RAFT_TOKEN=mine", "Bearer mine")]
    [InlineData("", "RAFT_TOKEN= RAFT_TOKEN_FILE= RAFT_ENDPOINTS= RAFT_CONTEXT=", SavedToken)]
    [InlineData("--context prod", "RAFT_CONTEXT=gone", SavedToken)]
    [InlineData("--context prod -e PROD", "", SavedToken)]
    [InlineData("", "RAFT_CONTEXT=prod RAFT_ENDPOINTS=PROD", SavedToken)]
    [InlineData("-e PROD", "", null)]
    public async Task Flags_and_variables_choose_the_token(string flags, string variables, string? token)
    {
        Set(variables);

        _ = await RunAsync(ExitCodes.Ok, Words($"table list {flags}"));

        Assert.Equal([token], TokensAt(_prod));
    }

    [Fact]
    public async Task Certificate_of_a_flag_replaces_the_token()
    {
        Needs.Ecdsa();
        _ = await RunAsync(ExitCodes.Ok, "cert", "ca", "--folder", _folder);
        _ = await RunAsync(ExitCodes.Ok, "cert", "client", "app", "--folder", _folder);
        var app = Path.Combine(_folder, "app");

        _ = await RunAsync(ExitCodes.Ok, "table", "list", "--cert", $"{app}.crt", "--cert-key", $"{app}.key");

        Assert.Equal([null], TokensAt(_prod));
    }

    [Fact]
    public async Task Typed_url_of_another_site_does_not_get_the_token()
    {
        _ = _prod.On("GET", "/v1/sites", 200, """{"name":"eu","items":[]}""");
        _ = _other.Problem("GET", "/v1/sites", 401, "unauthenticated", "not-applied");

        var prompt = await RunAsync(ExitCodes.Rejected, Words("site add us OTHER"));

        Assert.Equal([null], TokensAt(_other));
        Assert.Contains("--their-token-file", prompt.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Token_from_a_pipe_serves_every_client_of_a_command()
    {
        _ = _prod.On("GET", "/v1/sites", 200, """{"name":"eu","items":[]}""");
        _ = _other.Problem("GET", "/v1/sites", 401, "unauthenticated", "not-applied");
        using var writer = new AnonymousPipeServerStream(PipeDirection.Out);
        using var reader = writer.ClientSafePipeHandle;

        // This is what a shell passes for <(command).
        var path = $"/dev/fd/{reader.DangerousGetHandle()}";
        Needs.UnixFile(path);
        writer.Write("piped\n"u8);
        writer.Close();
        _ = await RunAsync(ExitCodes.Rejected, Words($"site add us OTHER --token-file {path}"));

        Assert.Equal(["Bearer piped", "Bearer piped"], TokensAt(_prod).Concat(TokensAt(_other)));
    }

    [Fact]
    public async Task Contexts_are_listed_replaced_unset_and_removed()
    {
        _ = await RunAsync(ExitCodes.Ok, Words("context add dev -e PROD"));
        _ = await RunAsync(ExitCodes.Ok, Words("context add dev -e OTHER"));
        var list = await RunAsync(ExitCodes.Ok, "context", "list");
        Assert.Equal($"dev\t\t{_other.Url}\nprod\t*\t{_prod.Url}\n", list.Out);
        Assert.Contains($"token-file  {TokenPath}", (await RunAsync(ExitCodes.Ok, "context", "show")).Lines);

        _ = await RunAsync(ExitCodes.Ok, "context", "remove", "prod");
        _ = await RunAsync(ExitCodes.NotFound, "context", "show");
        _ = await RunAsync(ExitCodes.Ok, "context", "use", "dev");
        _ = await RunAsync(ExitCodes.Ok, "context", "unset");

        var left = JsonElement.Parse((await RunAsync(ExitCodes.Ok, "context", "list", "--json")).Out);
        Assert.Equal(("dev", false), (left.GetProperty("name").GetString(), left.GetProperty("selected").GetBoolean()));
    }

    [Theory]
    [InlineData("table list --context prd", ExitCodes.Usage, "there is no context 'prd'. The contexts are: prod.")]
    [InlineData("context use prd", ExitCodes.Usage, "there is no context 'prd'")]
    [InlineData("context remove prd", ExitCodes.Usage, "there is no context 'prd'")]
    [InlineData("context add prod", ExitCodes.Usage, "needs --endpoints")]
    [InlineData("context add a;b -e OTHER", ExitCodes.Usage, "'a;b' is invalid")]
    [InlineData("context add prod -e ftp://x", ExitCodes.Usage, "is not an endpoint")]
    [InlineData("context add prod -e OTHER --timeout 1s", ExitCodes.Usage, "does not store --timeout")]
    [InlineData("context add prod -e OTHER --ca ca.crt", ExitCodes.Usage, "begin with https://")]
    [InlineData("context add prod -e OTHER --token-file none", ExitCodes.Local, "is missing")]
    public async Task Mistake_is_named_and_changes_nothing(string line, int code, string message)
    {
        var before = await File.ReadAllTextAsync(ContextsPath, Cancellation);

        Assert.Contains(message, (await RunAsync(code, Words(line))).Error, StringComparison.Ordinal);
        Assert.Equal(before, await File.ReadAllTextAsync(ContextsPath, Cancellation));
    }

    [Theory, InlineData("utf-8"), InlineData("utf-16")]
    public async Task Edited_file_may_have_a_bom_crlf_comments_and_relative_paths(string encoding)
    {
        var text = $$"""
            { "version": 1, "current": "mine", // by hand
              "contexts": [{ "name": "mine", "endpoints": ["{{_other.Url}}"], "tokenFile": "../../token" },] }
            """;
        await File.WriteAllTextAsync(
            ContextsPath,
            text.ReplaceLineEndings("\r\n"),
            Encoding.GetEncoding(encoding),
            Cancellation
        );

        _ = await RunAsync(ExitCodes.Ok, "table", "list");

        Assert.Equal([SavedToken], TokensAt(_other));
    }

    [Fact]
    public async Task Update_keeps_relative_paths_and_reports_them_resolved()
    {
        var text = """{"version":1,"contexts":[{"name":"a","endpoints":["b"],"tokenFile":"../../token"}]}""";
        await File.WriteAllTextAsync(ContextsPath, text, Cancellation);

        var prompt = await RunAsync(ExitCodes.Ok, "context", "use", "a", "--json");

        var stored = JsonElement.Parse(await File.ReadAllTextAsync(ContextsPath, Cancellation));
        Assert.Equal("../../token", stored.GetProperty("contexts")[0].GetProperty("tokenFile").GetString());
        Assert.Equal(TokenPath, JsonElement.Parse(prompt.Out).GetProperty("tokenFile").GetString());
    }

    [Theory]
    [InlineData("""{"version":1,"cont""", "line 1 is not valid JSON")]
    [InlineData("[]", "no \"version\"")]
    [InlineData("""{"version":2,"clusters":{}}""", "has version 2")]
    [InlineData("""{"version":1,"contexts":[null]}""", "is null")]
    [InlineData("""{"version":1,"contexts":[{"name":"a"}]}""", "$.contexts[0]")]
    [InlineData("""{"version":1,"contexts":[{"name":"a","endpoints":[]}]}""", "lacks an endpoint")]
    [InlineData("""{"version":1,"contexts":[{"name":"a","endpoints":["b"],"token":"c"}]}""", "$.contexts[0].token")]
    public async Task Invalid_file_is_kept_and_stops_only_commands_that_need_it(string text, string message)
    {
        await File.WriteAllTextAsync(ContextsPath, text, Cancellation);

        foreach (var line in (string[])["table list", "context add dev -e OTHER"])
        {
            var error = (await RunAsync(ExitCodes.Local, Words(line))).Error;
            Assert.Contains(ContextsPath, error, StringComparison.Ordinal);
            Assert.Contains(message, error, StringComparison.Ordinal);
        }

        Assert.Equal(text, await File.ReadAllTextAsync(ContextsPath, Cancellation));
        Assert.Empty((await RunAsync(ExitCodes.Ok, Words("table list -e OTHER"))).Error);
        Needs.Ecdsa();
        Assert.Empty((await RunAsync(ExitCodes.Ok, "cert", "ca", "--folder", Path.Combine(_folder, "certs"))).Error);
    }

    [Fact]
    public async Task Missing_home_is_named_only_when_a_context_is_asked_for()
    {
        _variables.Clear();

        var prompt = await RunAsync(ExitCodes.Local, Words("table list --context prod"));

        Assert.Contains("is not set. Set it, or set RAFTCTL_CONTEXTS", prompt.Error, StringComparison.Ordinal);
        Assert.Empty((await RunAsync(ExitCodes.Ok, Words("table list -e OTHER"))).Error);
    }

    [Fact]
    public async Task Failure_to_read_the_token_names_the_context()
    {
        File.Delete(TokenPath);

        var prompt = await RunAsync(ExitCodes.Local, "table", "list");

        Assert.Contains("'raftctl context show prod'", prompt.Error, StringComparison.Ordinal);
    }

    [Theory, InlineData("status --context prod", true), InlineData("status", false)]
    public async Task Advice_to_run_a_command_repeats_the_flag_of_the_context(string line, bool isRepeated)
    {
        _ = _prod.On("GET", "/v1/cluster", 200, StatusTests.View("n1", "candidate", 0, 0, "aa", OneVoter));

        var prompt = await RunAsync(ExitCodes.Unavailable, Words(line));

        Assert.Equal(isRepeated, prompt.Error.Contains("Add --context prod", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Simultaneous_changes_are_all_kept()
    {
        var adding = Enumerable
            .Range(0, 6)
            .Select(n => Task.Run(() => RunAsync(ExitCodes.Ok, Words($"context add c{n} -e OTHER")), Cancellation));
        _ = await Task.WhenAll(adding);

        Assert.Equal(7, (await RunAsync(ExitCodes.Ok, "context", "list")).Out.TrimEnd().Split('\n').Length);
    }

    [Theory, InlineData("get --context pr"), InlineData("context use pr")]
    public async Task Names_of_contexts_are_completed(string line) =>
        Assert.Contains("prod", (await RunAsync(ExitCodes.Ok, $"[suggest:{line.Length}]", line)).Lines);

    private static string?[] TokensAt(FakeNode node) =>
        [.. node.Requests.Select(static asked => asked.Headers.GetValueOrDefault("Authorization")).Distinct()];

    private string[] Words(string line) =>
        line.Replace("OTHER", _other.Url, StringComparison.Ordinal)
            .Replace("PROD", _prod.Url, StringComparison.Ordinal)
            .Split(' ', StringSplitOptions.RemoveEmptyEntries);

    private void Set(string variables)
    {
        foreach (var pair in Words(variables).Select(static word => word.Split('=')))
        {
            _variables[pair[0]] = pair[1];
        }
    }

    private async Task<Prompt> RunAsync(int code, params string[] words)
    {
        var prompt = new Prompt { Variables = _variables, Clock = TimeProvider.System };
        var actual = await prompt.RunAsync(words);
        Assert.True(actual == code, $"exit code {actual}: {prompt.Error}");
        return prompt;
    }
}

using System.Collections.Immutable;
using System.Net;
using System.Security.Cryptography.X509Certificates;
using RaftCluster.Chaos.Faults;
using RaftCluster.Cli;
using RaftCluster.Node.Consensus;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.StateMachine.Storage;
using RaftCluster.Tests.Node.Http;
using RaftCluster.Tests.Node.Tasks;
using RaftCluster.Tests.StateMachine;
using BackupCommand = RaftCluster.Node.Tools.Offline.BackupCommand;
using ExitCode = RaftCluster.Node.ExitCode;
using RecoverCommand = RaftCluster.Node.Tools.Offline.RecoverCommand;

namespace RaftCluster.Tests.Node.Host;

/// <summary>A node keeps the TLS and the tokens that its data had, also through a recovery or a restore.</summary>
public sealed class ProtectionTests : IDisposable
{
    private const string Token = "the-token-of-those-who-run-it";
    private const string Admin = $"Authorization: Bearer {Token}";

    // A node that may listen on this address of the documentation range fails to bind it, with an exit code of its own.
    private const string Remote = "192.0.2.1";

    private readonly TemporaryFolder _folder = new();
    private readonly Member _self = TestNode.Members(1)[0];

    public ProtectionTests()
    {
        Needs.Ecdsa();
        CertificateFiles.MakeAuthority(_folder.Path, TimeSpan.FromDays(30), DateTimeOffset.UtcNow);
        CertificateFiles.MakeNode(_folder.Path, "n1", ["127.0.0.1"], TimeSpan.FromDays(30), DateTimeOffset.UtcNow);
        File.WriteAllText(_folder.Sub("token"), Token);
        File.WriteAllText(_folder.Sub("insecure.json"), """{"insecure":true}""");
    }

    private string Data => _folder.Sub("n1's data");

    public void Dispose() => _folder.Dispose();

    [Theory, Long]
    [InlineData("https tls tokens", "", ExitCode.Usage)]
    [InlineData("https tls tokens", "tokens", ExitCode.Usage)]
    [InlineData("https tls tokens", "https tls", ExitCode.Usage)]
    [InlineData("https tls clients", "https tls", ExitCode.Usage)]
    [InlineData("http tokens", "http", ExitCode.Usage)]
    [InlineData("http tokens", "http insecure", ExitCode.Ok)]
    [InlineData("http tokens", "http standing", ExitCode.Ok)]
    [InlineData("http tokens insecure", "http insecure", ExitCode.Usage)]
    [InlineData("http tokens standing", "http standing", ExitCode.Usage)]
    [InlineData("http tokens standing", "http standing insecure", ExitCode.Usage)]
    [InlineData("https tls tokens standing", "tokens standing", ExitCode.Usage)]
    [InlineData("http standing", "http standing", ExitCode.Ok)]
    [InlineData("https tls tokens", "tls tokens", ExitCode.Ok)]
    [InlineData("https tls tokens", "http tokens", ExitCode.Ok)]
    [InlineData("http tls optional tokens", "tokens", ExitCode.Ok)]
    [InlineData("remote-https tls tokens", "tls optional tokens", ExitCode.Usage)]
    [InlineData("remote-https tls tokens", "tls tokens", ExitCode.Address)]
    [InlineData("remote-https tls tokens standing", "remote-http tokens standing", ExitCode.Usage)]
    [InlineData("remote-http insecure", "", ExitCode.Address)]
    [InlineData("remote-peer", "", ExitCode.Usage)]
    public async Task Restart_needs_the_protection_of_the_last_start(string first, string next, int code)
    {
        Assert.Equal(ExitCode.Ok, await RunAsync(first));

        Assert.Equal(code == ExitCode.Address ? ExitCode.Ok : code, Check(next));
        Assert.Equal(code, await RunAsync(next));
        Assert.Equal(code, await RunAsync(next));
    }

    [Theory, Long]
    [InlineData("tokens", "standing")]
    [InlineData("tokens", "insecure")]
    [InlineData("tokens insecure", "insecure")]
    public async Task Member_on_a_new_disk_exits_when_the_others_return(string others, string own)
    {
        var members = TestNode.Members(2);
        await using (var first = Start(members, 0, others))
        await using (var second = Start(members, 1, others))
        {
            await first.DoAsync("PUT /v1/kv/a secret", Admin);
        }

        // It has started once without meeting anybody, so its directory is no longer empty.
        Directory.Delete(_folder.Sub("n2"), recursive: true);
        await using (var alone = Start(members, 1, own))
        {
            await alone.DoAsync("GET /livez");
        }

        await using var open = Start(members, 1, own);
        await open.DoAsync("GET /livez");
        await using var returned = Start(members, 0, others);

        Assert.Equal(ExitCode.Usage, await open.Exited);
        Assert.Equal(0, RowStore.PositionOf(_folder.Sub("n2/store")).Revision);
    }

    [Theory, Long]
    [InlineData("", "tokens")]
    [InlineData("tokens", "insecure")]
    public async Task Tokens_are_turned_on_and_off_node_by_node(string before, string after)
    {
        var members = TestNode.Members(2);
        await using var second = Start(members, 1, before);
        await using (var first = Start(members, 0, before))
        {
            await first.DoAsync("PUT /v1/kv/a 1", Admin);
            await first.DoAsync("GET /v1/kv/a", Admin);
            await second.DoAsync("GET /v1/kv/a", Admin);
        }

        await using var changed = Start(members, 0, after);

        await changed.DoAsync("PUT /v1/kv/a 2", Admin);
        Assert.Equal("2", (await second.DoAsync("GET /v1/kv/a", Admin)).Text);
    }

    [Fact, Long]
    public async Task Protection_that_was_turned_off_stays_off()
    {
        Assert.Equal(ExitCode.Ok, await RunAsync("https tls tokens"));
        Assert.Equal(ExitCode.Ok, await RunAsync("insecure"));

        Assert.Equal(ExitCode.Ok, await RunAsync(""));
    }

    [Theory, Long]
    [InlineData("http tokens", true, "http", ExitCode.Usage)]
    [InlineData("http tokens insecure", true, "http insecure", ExitCode.Usage)]
    [InlineData("http tokens", true, "http tokens", ExitCode.Ok)]
    [InlineData("http tokens standing", true, "http standing", ExitCode.Usage)]
    [InlineData("https tls tokens", false, "", ExitCode.Usage)]
    [InlineData("remote-https tls tokens", false, "tls", ExitCode.Usage)]
    [InlineData("remote-http insecure", true, "", ExitCode.Address)]
    [InlineData("remote-http insecure", false, "insecure", ExitCode.Address)]
    [InlineData("http", true, "http", ExitCode.Ok)]
    [InlineData("http tokens", false, "http", ExitCode.Usage)]
    [InlineData("http tokens", false, "http tokens", ExitCode.Ok)]
    [InlineData("http", false, "http insecure", ExitCode.Ok)]
    public async Task Directory_of_an_earlier_release_is_protected(string first, bool hasAudit, string next, int code)
    {
        Assert.Equal(ExitCode.Ok, await RunAsync(first));
        ChangeLastStart(static _ => null);
        if (!hasAudit)
        {
            File.Delete(Path.Combine(Data, "audit.jsonl"));
        }

        // The first attempt adds its own options to the audit log.
        Assert.Equal(code == ExitCode.Address ? ExitCode.Ok : code, Check(next));
        Assert.Equal(code, await RunAsync(next));
        Assert.Equal(code, await RunAsync(next));
    }

    [Fact, Long]
    public async Task Insecure_of_the_old_image_drops_tokens_only_after_a_start_without()
    {
        Assert.Equal(ExitCode.Ok, await RunAsync("http tokens"));
        ChangeLastStart(static last => last with { InsecureFrom = "Environment" });
        Assert.Equal(ExitCode.Usage, await RunAsync("http standing"));

        Assert.Equal(ExitCode.Ok, await RunAsync("http tokens"));
        Assert.Equal(ExitCode.Ok, await RunAsync("http standing"));
    }

    [Theory, Long]
    [InlineData("http tokens")]
    [InlineData("http insecure")]
    public async Task Backup_that_records_no_options_needs_tokens_or_insecure(string options)
    {
        Needs.Unix("tar");
        var sample = Path.Combine(Repository.Root, "tests/Compatibility/0.1.0/backups.tar.gz");
        await Tool.RunAsync("tar", "-xzf", sample, "-C", _folder.Path, "full.raftbackup");

        Assert.Contains("TOKEN-FILE", await RestoreFileAsync(_folder.Sub("full.raftbackup"), "127.0.0.1"));

        Assert.Equal(ExitCode.Usage, await RunAsync("http"));
        Assert.Equal(ExitCode.Ok, await RunAsync(options));
    }

    [Fact]
    public async Task Command_that_recover_prints_starts_a_protected_node()
    {
        await using (var node = Start("https tls tokens profile"))
        {
            await node.DoAsync("PUT /v1/kv/a secret", Admin);
        }

        using var output = new StringWriter();
        Assert.Equal(0, await RecoverCommand.RunAsync(["--data", Data, "--i-accept-data-loss"], output, output));
        var printed = await PasteAsync(output);

        await using (var node = Start(printed))
        {
            Assert.Equal("secret", (await node.DoAsync("GET /v1/kv/a", Admin)).Text);
            Assert.Equal(401, (await node.UntilAsync("GET /v1/kv/a", _ => true)).Status);
        }

        Assert.Contains("--profile production", string.Join(' ', printed), StringComparison.Ordinal);
        Directory.Move(Data, _folder.Sub("unmounted"));
        await using var empty = Start(printed);
        Assert.Equal(ExitCode.DataFolder, await empty.Exited);
    }

    [Fact, Long]
    public async Task Command_that_restore_prints_asks_for_the_token_file()
    {
        var printed = await RestoreAsync("http tokens", "127.0.0.1");

        await using (var unfinished = Start(printed))
        {
            Assert.Equal(ExitCode.Usage, await unfinished.Exited);
        }

        await using var node = Start([.. printed.Select(word => word == "TOKEN-FILE" ? _folder.Sub("token") : word)]);
        Assert.Equal("secret", (await node.DoAsync("GET /v1/kv/a", Admin)).Text);
    }

    [Theory, Long]
    [InlineData("http", ExitCode.Usage)]
    [InlineData("remote-https tls clients", ExitCode.Usage)]
    [InlineData("http insecure", ExitCode.Ok)]
    public async Task Restored_copy_starts_without_its_tokens_only_with_insecure(string options, int code)
    {
        _ = await RestoreAsync("http tokens", "127.0.0.1");

        Assert.Equal(code, await RunAsync(options));
    }

    [Fact, Long]
    public async Task Restored_address_on_the_network_needs_protection()
    {
        _ = await RestoreAsync("http", Remote);

        Assert.Equal(ExitCode.Usage, await RunAsync(""));
        Assert.Equal(ExitCode.Address, await RunAsync("insecure"));
    }

    /// <summary>The arguments that a shell makes of the printed command.</summary>
    private static async Task<string[]> PasteAsync(StringWriter output)
    {
        Needs.Unix("a POSIX shell");
        var line = output.ToString().Split('\n').Single(one => one.StartsWith("start it", StringComparison.Ordinal));
        var words = await Tool.ReadAsync("sh", "-c", $"printf '%s\\n' {line["start it".Length..]}");
        return [.. words.Split('\n', StringSplitOptions.RemoveEmptyEntries).SkipWhile(word => word != "--node")];
    }

    private void ChangeLastStart(Func<LastStart, LastStart?> change)
    {
        var file = Path.Combine(Data, "identity.json");
        var identity = NodeIdentity.Read(File.ReadAllBytes(file))!;
        File.WriteAllBytes(file, (identity with { LastStart = change(identity.LastStart!) }).ToJson());
    }

    private async Task<string[]> RestoreAsync(string options, string host)
    {
        var backup = _folder.Sub("backup");
        await using (var node = Start(options))
        {
            await node.DoAsync("PUT /v1/kv/a secret", Admin);
            File.WriteAllBytes(backup, (await node.DoAsync("GET /v1/snapshot", Admin)).Bytes);
        }

        Directory.Move(Data, _folder.Sub("old"));
        return await RestoreFileAsync(backup, host);
    }

    private async Task<string[]> RestoreFileAsync(string backup, string host)
    {
        using var output = new StringWriter();
        string[] addresses = ["--http", $"http://{host}:{_self.Url.Port}", "--peer", $"{host}:{_self.Peer.Port}"];
        string[] restore = ["restore", backup, "--node", "n1", "--data", Data, .. addresses];
        Assert.Equal(0, await BackupCommand.RunAsync(restore, output, output));
        return await PasteAsync(output);
    }

    /// <summary>Starts a node, stops it once it listens, and returns its exit code.</summary>
    private async Task<int> RunAsync(string options)
    {
        await using var node = Start(options);
        await Eventually.HoldsAsync(
            "the node listens or exits",
            async () => node.Exited.IsCompleted || await ListensAsync()
        );
        if (!node.Exited.IsCompleted)
        {
            await node.StopAsync();
        }

        return await node.Exited;

        async Task<bool> ListensAsync()
        {
            using var client = new System.Net.Sockets.TcpClient();
            var connecting = client.ConnectAsync(IPAddress.Loopback, _self.Url.Port);
            await connecting.ConfigureAwait(
                ConfigureAwaitOptions.SuppressThrowing | ConfigureAwaitOptions.ContinueOnCapturedContext
            );
            return connecting.IsCompletedSuccessfully;
        }
    }

    private int Check(string options)
    {
        var read = OptionReader.Read(ArgumentsOf(options), new Dictionary<string, string>());
        var valid = Assert.IsType<OptionsResult.Valid>(read).Options;
        return RaftCluster.Node.Host.ConfigurationCheck.Run(
            valid,
            TextWriter.Null,
            TextWriter.Null,
            TimeProvider.System
        );
    }

    private string[] ArgumentsOf(string options) =>
        ["--node", "n1", "--data", Data, .. options.Split(' ').SelectMany(Expand)];

    private HostedNode Start(string options) => Start(ArgumentsOf(options));

    private HostedNode Start(ImmutableArray<Member> members, int index, string options)
    {
        var (self, list) = (members[index], members.Select(one => $"{one.Id}=http://{one.Url.Authority}/{one.Peer}"));
        string[] own = ["--node", self.Id, "--data", _folder.Sub(self.Id), "--members", string.Join(',', list)];
        return new HostedNode(self, [.. own, .. options.Split(' ').SelectMany(Expand)]);
    }

    private HostedNode Start(string[] arguments)
    {
        var trust = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
        };
        trust.CustomTrustStore.ImportFromPemFile(_folder.Sub("ca.crt"));
        var url = new UriBuilder(_self.Url) { Scheme = arguments.Contains("--tls-cert") ? "https" : "http" }.Uri;
        var handler = new SocketsHttpHandler { SslOptions = { CertificateChainPolicy = trust } };
        return new HostedNode(_self with { Url = url }, arguments, handler);
    }

    private string[] Expand(string word) =>
        word switch
        {
            "" => [],
            "http" or "https" => At(word, "127.0.0.1", "127.0.0.1"),
            "remote-http" or "remote-https" => [.. At(word["remote-".Length..], Remote, Remote), "--listen=127.0.0.1"],
            "remote-peer" => [.. At("http", "127.0.0.1", Remote), "--listen=127.0.0.1"],
            "tls" =>
            [
                "--tls-cert",
                _folder.Sub("n1.crt"),
                "--tls-key",
                _folder.Sub("n1.key"),
                "--tls-ca",
                _folder.Sub("ca.crt"),
            ],
            "optional" => ["--tls-optional"],
            "clients" => ["--tls-client-ca", _folder.Sub("ca.crt"), "--tls-client-required"],
            "tokens" => ["--admin-token-file", _folder.Sub("token")],
            "standing" => ["--config", _folder.Sub("insecure.json")],
            "profile" => ["--profile", "production"],
            _ => [$"--{word}"],
        };

    private string[] At(string scheme, string http, string peer) =>
        ["--http", $"{scheme}://{http}:{_self.Url.Port}", "--peer", $"{peer}:{_self.Peer.Port}"];
}

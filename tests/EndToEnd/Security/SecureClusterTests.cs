using System.Security.Cryptography.X509Certificates;
using RaftCluster.Cli;
using RaftCluster.Client;
using RaftCluster.Tests.EndToEnd.Cluster;

namespace RaftCluster.Tests.EndToEnd.Security;

/// <summary>Real nodes that speak TLS with each other and with clients, and ask for tokens.</summary>
public sealed class SecureClusterTests : IAsyncLifetime
{
    private const string Admin = "the-token-of-those-who-run-it";

    private readonly string _folder = Directory.CreateTempSubdirectory("raft-secure-").FullName;
    private readonly List<NodeProcess> _nodes = [];

    private static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    private string Certificates => Path.Combine(_folder, "certs");

    public ValueTask InitializeAsync()
    {
        Needs.Ecdsa();
        CertificateFiles.MakeAuthority(Certificates, TimeSpan.FromDays(30), DateTimeOffset.UtcNow);
        File.WriteAllText(Path.Combine(_folder, "admin"), Admin);
        return ValueTask.CompletedTask;
    }

    public async ValueTask DisposeAsync()
    {
        foreach (var node in _nodes)
        {
            await node.DisposeAsync();
        }

        Directory.Delete(_folder, recursive: true);
    }

    [Fact]
    public async Task Cluster_with_certificates_and_tokens_serves_fails_over_and_grows()
    {
        Make(3, secure: true);
        _nodes.ForEach(node => node.Start());
        using var admin = Client(Admin);
        await ReadyAsync(admin);

        var token = await admin.Tokens.CreateAsync("app", TokenRole.Write, ["kv/app/"], Cancellation);
        using var app = Client(token);
        foreach (var node in _nodes)
        {
            using var through = Client(token, node);
            Assert.IsType<PutResult.Written>(
                await through.PutAsync($"app/{node.Id}", "1"u8.ToArray(), cancellation: Cancellation)
            );
        }

        Assert.Equal(
            "forbidden",
            (
                await Assert.ThrowsAsync<RaftClusterException>(() =>
                    app.PutAsync("other", "1"u8.ToArray(), cancellation: Cancellation)
                )
            ).Code
        );
        using var nobody = Client(token: null);
        Assert.Equal(
            "unauthenticated",
            (
                await Assert.ThrowsAsync<RaftClusterException>(() =>
                    nobody.GetAsync("app/n1", cancellation: Cancellation)
                )
            ).Code
        );
        using var doubter = new RaftClusterClient(
            new RaftClusterOptions
            {
                Endpoints = [_nodes[0].Settings.Http],
                Token = token,
                Patience = TimeSpan.FromSeconds(2),
            }
        );
        await Assert.ThrowsAsync<ClusterUnavailableException>(() =>
            doubter.GetAsync("app/n1", cancellation: Cancellation)
        );

        var leads = (await admin.GetStatusAsync(Cancellation)).Leader!.Id;
        var leader = _nodes.Single(node => node.Id == leads);
        await leader.KillAsync();
        Assert.IsType<PutResult.Written>(await app.PutAsync("app/after", "1"u8.ToArray(), cancellation: Cancellation));
        leader.Start();

        // The others know it by its certificate, and it them by its token.
        var joining = Node("n4", members: null, secure: true, join: _nodes.First(node => node != leader).Settings.Http);
        joining.Start();
        await ReadyAsync(admin);
        using var late = Client(token, joining);
        Assert.Equal(
            "1",
            (await late.GetAsync("app/after", new() { Consistency = Consistency.Linearizable }, Cancellation)).Row!.Text
        );
        var nodes = (await admin.GetStatusAsync(Cancellation)).Members.Select(member => member.Url!.Scheme);
        Assert.Equal(["https", "https", "https", "https"], nodes);
    }

    [Fact, Long]
    public async Task Peer_with_a_certificate_of_another_authority_is_rejected()
    {
        Make(3, secure: true);
        var strange = Path.Combine(_folder, "strange");
        CertificateFiles.MakeAuthority(strange, TimeSpan.FromDays(30), DateTimeOffset.UtcNow);
        CertificateFiles.MakeNode(strange, "n3", [], TimeSpan.FromDays(30), DateTimeOffset.UtcNow);
        foreach (var end in (string[])["crt", "key"])
        {
            File.Copy(Path.Combine(strange, $"n3.{end}"), Path.Combine(Certificates, $"n3.{end}"), overwrite: true);
        }

        _nodes.ForEach(node => node.Start());
        using var admin = Client(Admin, _nodes[0], _nodes[1]);
        Assert.IsType<PutResult.Written>(
            await admin.PutAsync("a", "1"u8.ToArray(), new() { Patience = TestCluster.StartBound }, Cancellation)
        );

        Task<ClusterStatus> StatusOfAsync(NodeProcess node) =>
            admin.GetNodeStatusAsync(node.Settings.Http, TestCluster.StartBound, Cancellation);

        // Only the leader knows the members' logs, and the client may not know the leader's address yet.
        var leader = await Eventually.HasAsync(
            "the leader's status",
            async () =>
                Array.Find(await Task.WhenAll(_nodes.Take(2).Select(StatusOfAsync)), one => one.Role == "leader")
        );
        var third = leader.Members.Single(member => member.Id == "n3");
        Assert.Equal((0, null), (third.MatchIndex, third.LastContactMs));
        await Eventually.HoldsAsync(
            "somebody says so",
            () =>
                (_nodes[0].Log.Tail(1000) + _nodes[1].Log.Tail(1000)).Contains(
                    "is not trusted",
                    StringComparison.Ordinal
                )
        );
    }

    [Fact, Long]
    public async Task A_cluster_that_spoke_in_clear_goes_on_behind_certificates()
    {
        using (var clear = await StartInClearAsync())
        {
            _ = await clear.PutAsync("a", "before"u8.ToArray(), cancellation: Cancellation);
        }

        foreach (var node in _nodes)
        {
            await node.StopAsync();
            await node.DisposeAsync();
        }

        _nodes.Clear();
        Make(3, secure: true);
        _nodes.ForEach(node => node.Start());
        using var admin = Client(Admin);
        await ReadyAsync(admin);

        Assert.Equal("before", (await admin.GetAsync("a", cancellation: Cancellation)).Row!.Text);
        await KnownAtHttpsAsync(admin);
    }

    [Fact, Long]
    public async Task A_cluster_is_switched_over_node_by_node_while_it_is_written_to()
    {
        (await StartInClearAsync()).Dispose();
        using var writers = CancellationTokenSource.CreateLinkedTokenSource(Cancellation);
        var writing = WriteAsync(writers.Token);
        foreach (var isOptional in (bool[])[true, false])
        {
            foreach (var id in (string[])["n1", "n2", "n3"])
            {
                var old = _nodes.Single(node => node.Id == id);
                await old.StopAsync();
                await old.DisposeAsync();
                _nodes.Remove(old);
                // It knows the members, and says itself where it is now.
                Node(id, members: null, secure: true, isOptional: isOptional).Start();
                using var admin = Client(Admin);
                await ReadyAsync(admin);
            }
        }

        using var now = Client(Admin);
        await KnownAtHttpsAsync(now);
        await writers.CancelAsync();
        var written = await writing;
        Assert.True(written > 0);
        Assert.Equal(written, (await now.GetAsync("n", cancellation: Cancellation)).Row!.Version);
        Assert.DoesNotContain(
            "connected without TLS",
            string.Concat(_nodes.Select(node => node.Log.Tail(1000))),
            StringComparison.Ordinal
        );
    }

    [Fact, Long]
    public async Task Token_and_authority_are_rotated_also_after_a_failed_step()
    {
        Make(1, secure: true);
        var site = CertificateFiles.MakeAuthority(
            Path.Combine(_folder, "site"),
            TimeSpan.FromDays(30),
            DateTimeOffset.UtcNow
        );
        var oldAuthority = File.ReadAllText(Path.Combine(Certificates, "ca.crt"));
        var siteAuthority = File.ReadAllText(site[0]);
        File.AppendAllText(Path.Combine(Certificates, "ca.crt"), siteAuthority);
        File.AppendAllText(Path.Combine(_folder, "admin"), "\nthe-token-of-a-colleague\n");
        _nodes[0].Start();
        using var old = Client(Admin);
        await ReadyAsync(old);
        var own = Directory.CreateDirectory(Path.Combine(_folder, "operator")).FullName;
        var (tokens, authority) = (Path.Combine(own, "admin"), Path.Combine(own, "ca.crt"));
        File.Copy(Path.Combine(Certificates, "ca.key"), Path.Combine(own, "ca.key"));
        File.WriteAllText(tokens, $"{Admin}\na-token-that-no-node-has\n");
        File.WriteAllText(authority, siteAuthority + oldAuthority);
        var prompt = new Cli.Prompt
        {
            Endpoints = $"{_nodes[0].Settings.Http}",
            TokenFile = tokens,
            Clock = TimeProvider.System,
        };

        var install =
            $"cd {{files}}; for f in *; do case $f in admin-token) cp $f {_folder}/admin;; "
            + $"ca.crt) cp $f {Certificates};; *) cp $f {Certificates}/{{node}}.${{f#*.}};; esac; done";
        await RotateAsync(ExitCodes.Usage, "token", install);
        Assert.Contains("would remove them (1)", prompt.Error, StringComparison.Ordinal);
        await RotateAsync(ExitCodes.Usage, "cert", install, "--folder", own);
        Assert.Contains("not issued by the first CA", prompt.Error, StringComparison.Ordinal);
        File.WriteAllText(tokens, $"{Admin}\nthe-token-of-a-colleague\n");
        File.WriteAllText(authority, oldAuthority + siteAuthority);

        await RotateAsync(ExitCodes.Usage, "cert", install, "--folder", own, "--finish");
        await RotateAsync(ExitCodes.Local, "token", "false");
        await RotateAsync(ExitCodes.Local, "cert", "false", "--folder", own);
        // Only the last step's file lacks the old token.
        await RotateAsync(ExitCodes.Local, "token", $"grep -q {Admin} {{files}}/* && {{ {install}; }}");
        await DoctorSaysAsync("token rotate");
        await RotateAsync(ExitCodes.Ok, "token", install);
        await RotateAsync(ExitCodes.Ok, "cert", install, "--folder", own);
        await DoctorSaysAsync("cert rotate");
        await RotateAsync(
            ExitCodes.Local,
            "cert",
            $"rm {{files}}/node.key; {install}; false",
            "--folder",
            own,
            "--finish"
        );
        Assert.Contains("can't start again", prompt.Error, StringComparison.Ordinal);
        await DoctorSaysAsync("TLS files");
        await RotateAsync(ExitCodes.Ok, "cert", install, "--folder", own, "--finish");

        var lines = File.ReadAllLines(tokens);
        Assert.Equal(["the-token-of-a-colleague"], lines[1..]);
        Assert.DoesNotContain(oldAuthority, File.ReadAllText(authority), StringComparison.Ordinal);
        using var now = Client(lines[0]);
        var report = await now.GetNodeReportAsync(_nodes[0].Settings.Http, TestCluster.StartBound, Cancellation);
        Assert.Equal(2, report.Certificate!.TrustedAuthorities!.Count);
        Assert.Empty(report.UnfinishedRotations!);
        Assert.Null(report.Certificate.FilesProblem);
        Assert.Equal(report.Certificate.Authority, report.Certificate.TrustedAuthorities[0]);
        Assert.EndsWith(siteAuthority, File.ReadAllText(authority), StringComparison.Ordinal);
        Assert.Equal(File.ReadAllText(authority), File.ReadAllText(Path.Combine(Certificates, "ca.crt")));
        await RotateAsync(ExitCodes.Usage, "cert", install, "--folder", own, "--finish");
        using var stale = Client(Admin);
        var rejected = await Assert.ThrowsAsync<RaftClusterException>(() => stale.WhoAmIAsync(Cancellation));
        Assert.Equal("unauthenticated", rejected.Code);

        Task DoctorSaysAsync(string words) =>
            Eventually.HoldsAsync(
                words,
                async () =>
                    await prompt.RunAsync("doctor", "--json", "--ca", authority) > 0
                    && prompt.Out.Contains(words, StringComparison.Ordinal)
            );

        async Task RotateAsync(int code, string what, string exec, params string[] more) =>
            Assert.True(
                code
                    == await prompt.RunAsync([
                        what,
                        "rotate",
                        "--ca",
                        authority,
                        "--timeout=4m",
                        "--exec",
                        exec,
                        .. more,
                    ]),
                prompt.Error
            );
    }

    [Fact, Long]
    public async Task Node_whose_CA_is_taken_out_loses_its_open_connections()
    {
        var (other, trusted) = (Path.Combine(_folder, "other"), Path.Combine(Certificates, "ca.crt"));
        CertificateFiles.MakeAuthority(other, TimeSpan.FromDays(30), DateTimeOffset.UtcNow);
        CertificateFiles.MakeNode(other, "n2", [], TimeSpan.FromDays(20), DateTimeOffset.UtcNow);
        Make(2, secure: true);
        foreach (var file in (string[])["n2.crt", "n2.key"])
        {
            File.Copy(Path.Combine(other, file), Path.Combine(Certificates, file), overwrite: true);
        }

        var remaining = File.ReadAllText(trusted);
        File.WriteAllText(trusted, remaining + File.ReadAllText(Path.Combine(other, "ca.crt")));
        _nodes.ForEach(node => node.Start());
        using var admin = Client(Admin);
        await ReadyAsync(admin);

        File.WriteAllText(trusted, remaining);

        await _nodes[0].SaysAsync("closed the connections of CN=n2");
        await Eventually.HoldsAsync(
            "n1 has no majority",
            async () =>
                !(await admin.GetHealthAsync(_nodes[0].Settings.Http, TestCluster.StartBound, Cancellation)).Ready
        );
    }

    /// <summary>The Debian package sets a restored node up like this.</summary>
    [Fact, Long]
    public async Task Empty_node_that_joins_itself_waits_and_says_why()
    {
        var node = Node("n1", members: null, secure: true, join: new Uri($"https://127.0.0.1:{PortsOf("n1").Http}"));
        node.Start();

        await Eventually.HoldsAsync(
            "it says why it waits",
            () => node.Log.Tail(20).Contains("--join names this node itself", StringComparison.Ordinal)
        );
        using var admin = Client(Admin);
        Assert.False((await admin.GetHealthAsync(node.Settings.Http, TestCluster.StartBound, Cancellation)).Ready);
    }

    private async Task<RaftClusterClient> StartInClearAsync()
    {
        Make(3, secure: false);
        _nodes.ForEach(node => node.Start());
        var clear = Client(token: null);
        await ReadyAsync(clear);
        return clear;
    }

    private static Task KnownAtHttpsAsync(RaftClusterClient admin) =>
        Eventually.HoldsAsync(
            "the members are known at https",
            async () => (await admin.GetStatusAsync(Cancellation)).Members.All(member => member.Url!.Scheme == "https")
        );

    /// <summary>
    /// Writes one version after the other, each by whichever node takes it, in clear or not, until it is done.
    /// </summary>
    private async Task<long> WriteAsync(CancellationToken stop)
    {
        var trust = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
        };
        trust.CustomTrustStore.ImportFromPemFile(Path.Combine(Certificates, "ca.crt"));
        using var http = new HttpClient(new SocketsHttpHandler { SslOptions = { CertificateChainPolicy = trust } });
        Uri[] ways =
        [
            .. _ports.Values.SelectMany(
                ports => (string[])["http", "https"],
                (ports, scheme) => new Uri($"{scheme}://127.0.0.1:{ports.Http}/v1/kv/n")
            ),
        ];
        var way = 0;
        var written = 0L;
        for (; !stop.IsCancellationRequested; written++)
        {
            // Until it is done: what was tried may be there already.
            for (var done = false; !done; way++)
            {
                using var request = new HttpRequestMessage(HttpMethod.Put, ways[way % ways.Length])
                {
                    Content = new StringContent("x"),
                };
                request.Headers.Authorization = new("Bearer", Admin);
                request.Headers.Add("Idempotency-Key", $"write-{written}");
                try
                {
                    using var answer = await http.SendAsync(request, Cancellation);
                    done = answer.IsSuccessStatusCode;
                }
                catch (HttpRequestException)
                {
                    // Not this way, or not now.
                }

                // Half of the ways fail at once, and the node that starts needs the processors.
                await Task.Delay(20, Cancellation);
            }
        }

        return written;
    }

    private readonly Dictionary<string, (int Http, int Peer)> _ports = [];

    private void Make(int count, bool secure)
    {
        var ids = Enumerable.Range(1, count).Select(at => $"n{at}").ToArray();
        var scheme = secure ? "https" : "http";
        var members = string.Join(
            ',',
            ids.Select(id => $"{id}={scheme}://127.0.0.1:{PortsOf(id).Http}/127.0.0.1:{PortsOf(id).Peer}")
        );
        foreach (var id in ids)
        {
            _ = Node(id, members, secure);
        }
    }

    private (int Http, int Peer) PortsOf(string id)
    {
        if (!_ports.TryGetValue(id, out var ports))
        {
            var found = FreePorts.Find(2);
            _ports[id] = ports = (found[0], found[1]);
        }

        return ports;
    }

    private NodeProcess Node(string id, string? members, bool secure, Uri? join = null, bool isOptional = false)
    {
        string File(string name) => Path.Combine(Certificates, name);
        if (secure && !System.IO.File.Exists(File($"{id}.crt")))
        {
            CertificateFiles.MakeNode(Certificates, id, [], TimeSpan.FromDays(30), DateTimeOffset.UtcNow);
        }

        var (http, peer) = PortsOf(id);
        string[] options = secure
            ?
            [
                "--tls-cert",
                File($"{id}.crt"),
                "--tls-key",
                File($"{id}.key"),
                "--tls-ca",
                File("ca.crt"),
                "--admin-token-file",
                Path.Combine(_folder, "admin"),
                .. isOptional ? (string[])["--tls-optional"] : [],
            ]
            : [];
        var node = new NodeProcess(
            new NodeSettings(
                id,
                Path.Combine(_folder, id),
                new Uri($"{(secure && !isOptional ? "https" : "http")}://127.0.0.1:{http}"),
                $"127.0.0.1:{peer}",
                members,
                options,
                join
            )
        );
        _nodes.Add(node);
        return node;
    }

    private RaftClusterClient Client(string? token, params NodeProcess[] nodes)
    {
        var authorities = new X509Certificate2Collection();
        authorities.ImportFromPemFile(Path.Combine(Certificates, "ca.crt"));
        return new RaftClusterClient(
            new RaftClusterOptions
            {
                Endpoints = [.. (nodes.Length == 0 ? [.. _nodes] : nodes).Select(node => node.Settings.Http)],
                Authorities = authorities,
                Token = token,
                Patience = TestCluster.StartBound,
            }
        );
    }

    private Task ReadyAsync(RaftClusterClient client) =>
        Eventually.HoldsAsync(
            "all nodes are ready",
            async () =>
            {
                foreach (var node in _nodes)
                {
                    Assert.True(node.IsUp, $"{node.Id} ended:\n{node.Log.Tail(20)}");
                    try
                    {
                        if (
                            !(
                                await client.GetHealthAsync(node.Settings.Http, TimeSpan.FromSeconds(5), Cancellation)
                            ).Ready
                        )
                        {
                            return false;
                        }
                    }
                    catch (RaftClusterException)
                    {
                        return false;
                    }
                }

                return true;
            },
            () => string.Join('\n', _nodes.Select(node => $"{node.Id}:\n{node.Log.Tail(10)}"))
        );
}

using System.Collections.Concurrent;
using System.Diagnostics;
using System.Net;
using System.Net.Http.Headers;
using System.Security.Cryptography;
using System.Security.Cryptography.X509Certificates;
using System.Text.Json.Nodes;

namespace RaftCluster.Tests.EndToEnd.Kubernetes;

/// <summary>The real kube-apiserver, controller-manager and scheduler on loopback, and a client of them.</summary>
internal sealed class ControlPlane : IAsyncDisposable
{
    /// <summary>How long any one step may take on a slow machine.</summary>
    public static readonly TimeSpan Bound = TimeSpan.FromMinutes(5);

    private const string Api = "apiserver";

    private readonly string _programs;
    private readonly string _folder;
    private readonly int _port = FreePorts.Find(1)[0];
    private readonly HttpClient _http;
    private readonly Dictionary<string, Process> _running = [];
    private readonly ConcurrentDictionary<string, ConcurrentQueue<string>> _logs = new();

    /// <param name="programs">The folder of Kubernetes' programs.</param>
    /// <param name="folder">Where their files go.</param>
    public ControlPlane(string programs, string folder)
    {
        (_programs, _folder) = (programs, folder);
        var token = Guid.NewGuid().ToString("n");
        using var key = ECDsa.Create(ECCurve.NamedCurves.nistP256);
        var (request, names) = (
            new CertificateRequest("CN=api", key, HashAlgorithmName.SHA256),
            new SubjectAlternativeNameBuilder()
        );
        names.AddIpAddress(IPAddress.Loopback);
        request.CertificateExtensions.Add(names.Build());
        request.CertificateExtensions.Add(X509BasicConstraintsExtension.CreateForCertificateAuthority());
        using var certificate = request.CreateSelfSigned(
            DateTimeOffset.UtcNow.AddDays(-1),
            DateTimeOffset.UtcNow.AddDays(1)
        );
        File.WriteAllText($"{folder}/api.crt", certificate.ExportCertificatePem());
        File.WriteAllText($"{folder}/api.key", key.ExportECPrivateKeyPem());
        File.WriteAllText($"{folder}/tokens", $"{token},admin,1,system:masters\n");
        File.WriteAllText(
            $"{folder}/kubeconfig",
            $$$"""
            apiVersion: v1
            kind: Config
            current-context: test
            contexts: [{name: test, context: {cluster: test, user: admin}}]
            clusters: [{name: test, cluster: {server: "https://127.0.0.1:{{{_port}}}", certificate-authority: "{{{folder}}}/api.crt"}}]
            users: [{name: admin, user: {token: "{{{token}}}"}}]
            """
        );
        _http = new HttpClient(Trusting($"{folder}/api.crt")) { BaseAddress = new Uri($"https://127.0.0.1:{_port}") };
        _http.DefaultRequestHeaders.Authorization = new AuthenticationHeaderValue("Bearer", token);
    }

    /// <summary>The address of the API server.</summary>
    public Uri Url => _http.BaseAddress!;

    /// <summary>Makes connections to servers whose certificates a CA signed.</summary>
    public static SocketsHttpHandler Trusting(string authority)
    {
        var policy = new X509ChainPolicy
        {
            TrustMode = X509ChainTrustMode.CustomRootTrust,
            RevocationMode = X509RevocationMode.NoCheck,
        };
        policy.CustomTrustStore.ImportFromPemFile(authority);
        return new SocketsHttpHandler { UseProxy = false, SslOptions = { CertificateChainPolicy = policy } };
    }

    /// <summary>Starts the API server over a store, and waits until it is ready.</summary>
    public async Task StartApiAsync(params string[] store)
    {
        Start(
            Api,
            [
                .. store,
                $"--secure-port={_port}",
                "--advertise-address=127.0.0.1",
                "--endpoint-reconciler-type=none",
                $"--tls-cert-file={_folder}/api.crt",
                $"--tls-private-key-file={_folder}/api.key",
                $"--cert-dir={_folder}",
                $"--token-auth-file={_folder}/tokens",
                "--authorization-mode=RBAC",
                "--service-cluster-ip-range=10.96.0.0/16",
                $"--service-account-key-file={_folder}/api.key",
                $"--service-account-signing-key-file={_folder}/api.key",
                "--service-account-issuer=https://127.0.0.1",
                "--etcd-compaction-interval=10s",
            ]
        );
        await UntilAsync(
            "the API server is ready",
            async () => (await SendAsync(HttpMethod.Get, "/readyz")).Status == 200
        );
    }

    /// <summary>
    /// Starts the controller-manager and the scheduler. They keep their leadership through all outages of the test.
    /// </summary>
    public void StartControllers()
    {
        string[] common =
        [
            $"--kubeconfig={_folder}/kubeconfig",
            "--secure-port=0",
            "--kube-api-qps=200",
            "--kube-api-burst=200",
            "--leader-elect-lease-duration=30m",
            "--leader-elect-renew-deadline=20m",
        ];

        // No kubelet reports for the test's node, so its pods would be evicted.
        Start(
            "controller-manager",
            [.. common, $"--flex-volume-plugin-dir={_folder}/flex", "--controllers=*,-node-lifecycle-controller"]
        );
        Start("scheduler", common);
    }

    /// <summary>Kills the API server.</summary>
    public Task KillApiAsync() => KillAsync(Api);

    /// <summary>Asks once.</summary>
    /// <returns>The status, 0 for no answer, and the body.</returns>
    public async Task<(int Status, string Body)> SendAsync(
        HttpMethod verb,
        string path,
        string? body = null,
        string type = "application/yaml"
    )
    {
        try
        {
            using var request = new HttpRequestMessage(verb, path);
            request.Content = body is null ? null : new StringContent(body, new MediaTypeHeaderValue(type));
            using var answer = await _http.SendAsync(request);
            return ((int)answer.StatusCode, await answer.Content.ReadAsStringAsync());
        }
        catch (Exception away) when (away is HttpRequestException or IOException or TaskCanceledException)
        {
            return (0, away.Message);
        }
    }

    /// <summary>
    /// Makes or changes an object, as <c>kubectl apply --server-side</c> does. It tries again while the store is away.
    /// </summary>
    public Task ApplyAsync(string path, string yaml) =>
        UntilAsync(
            $"{path} is applied",
            async () =>
            {
                var (status, body) = await SendAsync(
                    HttpMethod.Patch,
                    $"{path}?fieldManager=test&force=true&fieldValidation=Strict",
                    yaml,
                    "application/apply-patch+yaml"
                );
                Assert.True(status is 0 or 200 or 201 or 409 or 429 or >= 500, $"{path}: {status} {body}");
                return status is 200 or 201;
            }
        );

    /// <summary>Lists objects, as soon as the API server can.</summary>
    public async Task<List<JsonNode>> ListAsync(string path)
    {
        var answer = (Status: 0, Body: "");
        await UntilAsync(
            $"{path} is listed",
            async () => (answer = await SendAsync(HttpMethod.Get, path)).Status == 200
        );
        return [.. JsonNode.Parse(answer.Body)!["items"]!.AsArray().Select(item => item!)];
    }

    /// <summary>Opens a watch, whose lines are events.</summary>
    public async Task<StreamReader> WatchAsync(string path) => new(await _http.GetStreamAsync(path));

    /// <summary>Waits for a condition. It fails at once when one of the programs has ended.</summary>
    public Task UntilAsync(string what, Func<Task<bool>> holds) =>
        Eventually.HoldsAsync(
            what,
            async () =>
            {
                if (_running.FirstOrDefault(program => program.Value.HasExited).Key is { } ended)
                {
                    Assert.Fail($"kube-{ended} has ended\n{Logs()}");
                }

                if (await holds())
                {
                    return true;
                }

                // Each question costs the API server much more than it costs a node.
                await Task.Delay(200, TestContext.Current.CancellationToken);
                return false;
            },
            Logs
        );

    public async ValueTask DisposeAsync()
    {
        foreach (var name in _running.Keys.ToList())
        {
            await KillAsync(name);
        }

        _http.Dispose();
    }

    private string Logs() =>
        string.Join('\n', _logs.Select(log => $"kube-{log.Key}:\n{string.Join('\n', log.Value.TakeLast(30))}"));

    private void Start(string name, string[] words)
    {
        var start = new ProcessStartInfo(
            Path.Combine(_programs, $"kube-{name}"),
            ["--bind-address=127.0.0.1", .. words]
        )
        {
            RedirectStandardError = true,
        };

        // They must find neither a proxy nor a cluster that this machine is in.
        start.Environment.Clear();
        var (process, log) = (_running[name] = Process.Start(start)!, _logs.GetOrAdd(name, _ => new()));
        process.ErrorDataReceived += (_, line) => log.Enqueue(line.Data ?? "");
        process.BeginErrorReadLine();
    }

    private async Task KillAsync(string name)
    {
        using var process = _running[name];
        _ = _running.Remove(name);
        process.Kill();
        await process.WaitForExitAsync();
    }
}

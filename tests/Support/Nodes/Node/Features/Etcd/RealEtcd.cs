using System.Diagnostics;

namespace RaftCluster.Tests.Node.Features.Etcd;

/// <summary>A real etcd on loopback, of one of the versions that are installed.</summary>
internal sealed class RealEtcd : IAsyncDisposable
{
    private static readonly TimeSpan _bound = TimeSpan.FromMinutes(2);

    private readonly TemporaryDirectory _own = new();
    private readonly Process _process;
    private readonly Task<string> _said;

    private RealEtcd(string programs, string? data, int port, int peer, string[] options)
    {
        Url = $"http://127.0.0.1:{port}";
        var peers = $"http://127.0.0.1:{peer}";
        string[] words =
        [
            "--name",
            "default",
            "--data-dir",
            data ?? _own.Path,
            "--log-level",
            "error",
            "--listen-client-urls",
            Url,
            "--advertise-client-urls",
            Url,
            "--listen-peer-urls",
            peers,
            "--initial-advertise-peer-urls",
            peers,
            "--initial-cluster",
            $"default={peers}",
        ];
        _process = Process.Start(
            new ProcessStartInfo(Path.Combine(programs, "etcd"), [.. words, .. options])
            {
                RedirectStandardError = true,
            }
        )!;
        _said = _process.StandardError.ReadToEndAsync();
        Http = EtcdClient.Connect(new Uri(Url));
    }

    /// <summary>
    /// Where the programs of each version are: Debian's own, and those of a later Debian beside them.
    /// </summary>
    public static TheoryData<string> Versions { get; } = new("/usr/bin", "/opt/etcd35/usr/bin");

    /// <summary>Where the programs of the newest version that is installed are.</summary>
    public static string Newest => File.Exists("/opt/etcd35/usr/bin/etcd") ? "/opt/etcd35/usr/bin" : "/usr/bin";

    /// <summary>Where it answers.</summary>
    public string Url { get; }

    /// <summary>Speaks HTTP/2 to it.</summary>
    public HttpClient Http { get; }

    /// <summary>Starts one, and waits until it leads. Skips the test where there is none.</summary>
    /// <param name="programs">One of <see cref="Versions"/>.</param>
    /// <param name="data">Its data; null for none yet.</param>
    /// <param name="options">Its further options.</param>
    public static async Task<RealEtcd> StartAsync(string programs, string? data = null, params string[] options)
    {
        Need(programs);
        var ports = FreePorts.Find(2);
        var server = new RealEtcd(programs, data, ports[0], ports[1], options);
        using var http = new HttpClient();
        await Eventually.HoldsAsync(
            "etcd leads",
            async () =>
            {
                try
                {
                    using var answer = await http.GetAsync($"{server.Url}/health");
                    return answer.IsSuccessStatusCode;
                }
                catch (HttpRequestException) when (!server._process.HasExited)
                {
                    return false;
                }
            },
            () => server._process.HasExited ? server._said.Result : "it does not"
        );
        return server;
    }

    /// <summary>Skips the test where a version is not installed.</summary>
    public static void Need(string programs)
    {
        Needs.UnixFile(Path.Combine(programs, "etcd"));
        Needs.UnixFile(Path.Combine(programs, "etcdctl"));
    }

    /// <summary>Runs one of its tools to the end, which must be a good one.</summary>
    /// <returns>What it printed.</returns>
    public static async Task<string> RunAsync(string programs, string tool, params string[] words)
    {
        var start = new ProcessStartInfo(Path.Combine(programs, tool), words)
        {
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        start.Environment["ETCDCTL_API"] = "3";
        using var process = Process.Start(start)!;
        var (output, error) = (process.StandardOutput.ReadToEndAsync(), process.StandardError.ReadToEndAsync());
        await process.WaitForExitAsync().WaitAsync(_bound);
        Assert.True(process.ExitCode == 0, $"{tool} {string.Join(' ', words)}\n{await output}\n{await error}");
        return await output;
    }

    public async ValueTask DisposeAsync()
    {
        Http.Dispose();
        _process.Kill();
        await _process.WaitForExitAsync();
        _process.Dispose();
        _own.Dispose();
    }

    private sealed class TemporaryDirectory : IDisposable
    {
        public string Path { get; } = Directory.CreateTempSubdirectory("raft-etcd-").FullName;

        public void Dispose() => Directory.Delete(Path, recursive: true);
    }
}

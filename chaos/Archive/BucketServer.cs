using RaftCluster.Chaos.Cluster;

namespace RaftCluster.Chaos.Archive;

/// <summary>SeaweedFS on loopback with one bucket. It can be killed and started again on its data.</summary>
internal sealed class BucketServer : IAsyncDisposable
{
    /// <summary>The location of the archive.</summary>
    public const string Url = $"s3://{Bucket}/chaos";

    private const string Bucket = "vault";
    private const string AccessKey = "chaos";
    private const string SecretKey = "chaos-secret";

    private static readonly TimeSpan _startTimeout = TimeSpan.FromMinutes(3);

    private static readonly string[] _services = ["master", "volume", "filer", "s3"];

    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false })
    {
        Timeout = TimeSpan.FromSeconds(10),
    };
    private readonly NodeProcess _process;
    private readonly Uri _filer;
    private readonly string _data;

    /// <summary>Writes the server's configuration and the nodes' credentials into a folder.</summary>
    public BucketServer(string folder)
    {
        var ports = _services.ToDictionary(static service => service, static _ => FreePorts.Find(2));
        var config = Path.Combine(folder, "s3.json");
        var credentials = Path.Combine(folder, "s3-credentials");
        var endpoint = $"http://127.0.0.1:{ports["s3"][0]}";
        _data = Directory.CreateDirectory(Path.Combine(folder, "bucket")).FullName;
        _filer = new Uri($"http://127.0.0.1:{ports["filer"][0]}");
        File.WriteAllText(
            config,
            $$"""
            {"identities":[{"name":"chaos","actions":["Admin","Read","Write","List"],
              "credentials":[{"accessKey":"{{AccessKey}}","secretKey":"{{SecretKey}}"}]}]}
            """
        );
        File.WriteAllText(
            credentials,
            $"[default]\naws_access_key_id={AccessKey}\naws_secret_access_key={SecretKey}\n"
        );
        Options = ["--s3-endpoint", endpoint, "--s3-credentials", credentials];
        string[] arguments =
        [
            "server",
            "-s3",
            "-ip=127.0.0.1",
            "-ip.bind=127.0.0.1",
            "-master.telemetry=false",
            "-master.volumeSizeLimitMB=256",
            "-volume.max=64",
            "-s3.port.iceberg=0",
            $"-s3.config={config}",
            $"-dir={_data}",
            .. ports.Select(static service => $"-{service.Key}.port={service.Value[0]}"),
            .. ports.Select(static service => $"-{service.Key}.port.grpc={service.Value[1]}"),
        ];
        _process = new NodeProcess(
            new NodeProgram(Program!),
            "weed",
            new Uri(endpoint),
            arguments,
            new Dictionary<string, string>(),
            Path.Combine(folder, "weed.out")
        );
    }

    /// <summary>The path of SeaweedFS's program; null if it is not on the <c>PATH</c>.</summary>
    public static string? Program =>
        (Environment.GetEnvironmentVariable("PATH") ?? "")
            .Split(Path.PathSeparator, StringSplitOptions.RemoveEmptyEntries)
            .Select(static folder => Path.Combine(folder, "weed"))
            .FirstOrDefault(File.Exists);

    /// <summary>The options with which a node or a restore reaches this server.</summary>
    public string[] Options { get; }

    /// <summary>Starts the server, and waits until it stores a file in the bucket and responds to S3.</summary>
    /// <exception cref="HarnessException">It did not start in time.</exception>
    public async Task StartAsync()
    {
        _process.Start();
        if (!await Until.IsAsync(_startTimeout, async () => !_process.IsUp || await IsReadyAsync()) || !_process.IsUp)
        {
            throw new HarnessException($"the bucket's server did not start: {_process.End}; see weed.out");
        }
    }

    /// <summary>Kills the server.</summary>
    public Task KillAsync()
    {
        _process.Kill();
        return _process.GoneAsync();
    }

    /// <summary>Lists the server's files that contain the given bytes.</summary>
    public List<string> FilesWith(byte[] bytes) =>
        [
            .. Directory
                .EnumerateFiles(_data, "*", SearchOption.AllDirectories)
                .Where(file => File.ReadAllBytes(file).AsSpan().IndexOf(bytes) >= 0),
        ];

    /// <inheritdoc/>
    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        await _process.DisposeAsync();
    }

    private async Task<bool> IsReadyAsync()
    {
        try
        {
            // The filer needs no signature, and a folder below /buckets is a bucket.
            using var content = new StringContent("ready");
            using var stored = await _http.PutAsync(new Uri(_filer, $"/buckets/{Bucket}/ready"), content);
            using var status = await _http.GetAsync(new Uri(_process.Http, "/status"));
            return stored.IsSuccessStatusCode && status.IsSuccessStatusCode;
        }
        catch (Exception error) when (error is HttpRequestException or TaskCanceledException)
        {
            await Task.Delay(TimeSpan.FromMilliseconds(250));
            return false;
        }
    }
}

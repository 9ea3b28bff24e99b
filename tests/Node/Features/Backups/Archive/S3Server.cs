using System.Diagnostics;
using Amazon.S3.Model;
using Microsoft.Extensions.Logging.Abstractions;
using RaftCluster.Node.Features.Backups.S3;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Features.Backups.Archive;

/// <summary>SeaweedFS or rclone's server on loopback, with a bucket. <c>.ci/s3</c> installs them.</summary>
internal sealed class S3Server : IAsyncDisposable
{
    public const string Seaweed = "weed";
    public const string Rclone = "rclone";
    public const string AccessKey = "test-access-key";
    public const string SecretKey = "test-secret-key";

    private readonly TemporaryFolder _folder = new();
    private readonly Process _process;

    private S3Server(string program)
    {
        var ports = FreePorts.Find(8);
        Endpoint = new Uri($"http://127.0.0.1:{ports[0]}");
        File.WriteAllText(
            Credentials,
            $"[default]\naws_access_key_id={AccessKey}\naws_secret_access_key={SecretKey}\n"
        );
        File.WriteAllText(
            _folder.Sub("s3.json"),
            $$"""
            {"identities":[{"name":"test","actions":["Admin","Read","Write","List"],
            "credentials":[{"accessKey":"{{AccessKey}}","secretKey":"{{SecretKey}}"}]}]}
            """
        );
        Directory.CreateDirectory(_folder.Sub("data"));
        var arguments =
            Path.GetFileName(program) == Rclone
                ? $"serve s3 data --config /dev/null --addr {Endpoint.Authority} --auth-key {AccessKey},{SecretKey}"
                : "server -s3 -dir=data -ip=127.0.0.1 -ip.bind=127.0.0.1 -master.telemetry=false -s3.config=s3.json "
                    + "-volume.max=100 -master.volumeSizeLimitMB=64 -s3.port.iceberg=0 "
                    + $"-s3.port={ports[0]} -s3.port.grpc={ports[1]} -master.port={ports[2]} "
                    + $"-master.port.grpc={ports[3]} -volume.port={ports[4]} -volume.port.grpc={ports[5]} "
                    + $"-filer.port={ports[6]} -filer.port.grpc={ports[7]}";
        var start = new ProcessStartInfo(program, arguments)
        {
            WorkingDirectory = _folder.Path,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        // The servers must find no settings or credentials of this machine.
        start.Environment.Clear();
        start.Environment["HOME"] = start.Environment["TMPDIR"] = _folder.Path;
        _process = Process.Start(start)!;
        _process.BeginOutputReadLine();
        _process.BeginErrorReadLine();
    }

    public Uri Endpoint { get; }

    public string Credentials => _folder.Sub("credentials");

    /// <summary>The folder in which rclone stores the bucket's objects as files.</summary>
    public string RcloneBucket => Path.Combine(_folder.Path, "data", "vault");

    /// <summary>Starts a server, or skips the test if it is not installed.</summary>
    public static async Task<S3Server> StartAsync(string name)
    {
        var cache =
            Environment.GetEnvironmentVariable("XDG_CACHE_HOME")
            ?? Path.Combine(Environment.GetFolderPath(Environment.SpecialFolder.UserProfile), ".cache");
        var folder = Environment.GetEnvironmentVariable("RAFT_S3_SERVERS") ?? Path.Combine(cache, "raftcluster/s3/bin");
        var program = Path.Combine(folder, name);
        Assert.SkipUnless(File.Exists(program), $"{program} is missing: .ci/s3 installs it");
        var server = new S3Server(program);
        try
        {
            await server.CreateBucketAsync();
            return server;
        }
        catch
        {
            await server.DisposeAsync();
            throw;
        }
    }

    /// <summary>Connects to the server, or to a proxy in front of it.</summary>
    public S3Connection Connect(Uri? proxy = null, TimeProvider? time = null) =>
        new(
            new S3Options(proxy ?? Endpoint, S3Options.DefaultRegion, Credentials),
            time ?? TimeProvider.System,
            NullLogger.Instance
        );

    public async ValueTask DisposeAsync()
    {
        _process.Kill();
        await _process.WaitForExitAsync();
        _process.Dispose();
        _folder.Dispose();
    }

    private async Task CreateBucketAsync()
    {
        using var connection = Connect();
        var bucket = new PutBucketRequest { BucketName = "vault", UseClientRegion = false };
        var failure = "";
        await Eventually.HoldsAsync(
            "the server makes a bucket",
            async () =>
            {
                Assert.False(_process.HasExited, "the server has ended");
                try
                {
                    await connection.SendAsync("vault", (client, stop) => client.PutBucketAsync(bucket, stop), default);
                    return true;
                }
                catch (IOException starting)
                {
                    failure = starting.Message;
                    return failure.Contains("BucketAlready", StringComparison.Ordinal);
                }
            },
            () => failure
        );
    }
}

/// <summary>Starts each kind of server once for the tests of a class.</summary>
public sealed class S3Servers : IAsyncDisposable
{
    private readonly Dictionary<string, S3Server> _started = [];

    internal async Task<S3Server> GetAsync(string name) =>
        _started.GetValueOrDefault(name) ?? (_started[name] = await S3Server.StartAsync(name));

    public async ValueTask DisposeAsync()
    {
        foreach (var server in _started.Values)
        {
            await server.DisposeAsync();
        }
    }
}

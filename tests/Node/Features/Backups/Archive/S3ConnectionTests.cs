using Amazon.S3;
using Amazon.S3.Model;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.Backups.S3;
using RaftCluster.Node.Platform.Configuration;
using RaftCluster.Node.Tools.Offline;
using RaftCluster.Tests.StateMachine;

namespace RaftCluster.Tests.Node.Features.Backups.Archive;

/// <summary>What a connection to S3 decides by itself. No request leaves the process.</summary>
public sealed class S3ConnectionTests : IDisposable
{
    private readonly TemporaryFolder _folder = new();
    private readonly FakeTimeProvider _time = new();

    public void Dispose() => _folder.Dispose();

    [Theory, InlineData(0, 59, true), InlineData(0, 61, false)]
    [InlineData(8 << 20, 180, true), InlineData(8 << 20, 190, false)]
    public async Task Request_times_out_only_without_progress(int uploadBytes, int pauseSeconds, bool succeeds)
    {
        File.WriteAllText(_folder.Sub("s3"), "[default]\naws_access_key_id=a\naws_secret_access_key=b\n");
        using var connection = Connect(_folder.Sub("s3"));
        var transfer = connection.TransferAsync(
            "s3://vault/object",
            (_, onProgress, stop) =>
            {
                for (var step = 0; step < 10; step++)
                {
                    _time.Advance(TimeSpan.FromSeconds(pauseSeconds));
                    stop.ThrowIfCancellationRequested();
                    onProgress();
                }

                return Task.FromResult(true);
            },
            uploadBytes,
            S3RequestKind.Whole,
            TestContext.Current.CancellationToken
        );
        var failure = await Record.ExceptionAsync(() => transfer);
        Assert.Equal(succeeds, failure is null);
        Assert.True(succeeds || failure!.Message.Contains("no progress for", StringComparison.Ordinal));
    }

    [Theory, InlineData(false, "http://localhost:1/vault/a"), InlineData(true, "http://vault.localhost:1/a")]
    public async Task Bucket_is_named_in_the_path_or_in_the_host(bool isInHost, string url)
    {
        File.WriteAllText(_folder.Sub("s3"), "[default]\naws_access_key_id=a\naws_secret_access_key=b\n");
        var options = new S3Options(new Uri("http://localhost:1"), S3Options.DefaultRegion, _folder.Sub("s3"));
        using var connection = new S3Connection(options with { IsBucketInHost = isInHost }, _time, NullLogger.Instance);
        var request = new GetPreSignedUrlRequest
        {
            BucketName = "vault",
            Key = "a",
            Protocol = Protocol.HTTP,
            Expires = DateTime.UtcNow.AddHours(1),
        };
        var signed = await connection.SendAsync(
            "s3://vault/a",
            (client, _) => client.GetPreSignedURLAsync(request),
            TestContext.Current.CancellationToken
        );
        Assert.Equal(url, signed.Split('?')[0]);
    }

    [Fact]
    public void Secret_in_the_place_of_the_path_is_not_printed() =>
        Assert.DoesNotContain(
            "SECRET",
            Assert.Throws<BackupException>(() => Connect("id:SECRET")).Message,
            StringComparison.Ordinal
        );

    [Fact]
    public void Offline_command_takes_missing_options_from_the_variables()
    {
        var variables = new Dictionary<string, string?>
        {
            ["RAFT_S3_ENDPOINT"] = "http://127.0.0.1:1",
            ["RAFT_S3_REGION"] = "overridden",
            ["RAFT_S3_CREDENTIALS"] = "file",
        };
        var arguments = OfflineArguments.Read(["--s3-region", "named"], BackupLocation.Options, [], out _);
        Assert.Equal(
            new S3Options(new Uri("http://127.0.0.1:1"), "named", "file"),
            BackupLocation.ReadS3Options(arguments, variables.GetValueOrDefault)
        );
    }

    private S3Connection Connect(string credentials) =>
        new(
            new S3Options(new Uri("http://127.0.0.1:1"), S3Options.DefaultRegion, credentials),
            _time,
            NullLogger.Instance
        );
}

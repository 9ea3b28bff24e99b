using RaftCluster.Bench.Servers;

namespace RaftCluster.Bench.Archive;

/// <summary><c>rclone serve s3</c> on loopback. Each subfolder of its folder is a bucket.</summary>
internal sealed class FolderBucket(ServerProcess process, string[] options) : IAsyncDisposable
{
    private const string Key = "bench-archive";

    /// <summary>The options with which a node or a restore reaches this server.</summary>
    public string[] Options => options;

    /// <summary>Starts the server. It caches listings, so it misses files that others add later.</summary>
    public static async Task<FolderBucket> StartAsync(string folder, CancellationToken stop)
    {
        var address = $"127.0.0.1:{FreePorts.Find(1)[0]}";
        var credentials = $"{folder}.credentials";
        await File.WriteAllTextAsync(
            credentials,
            $"[default]\naws_access_key_id={Key}\naws_secret_access_key={Key}\n",
            stop
        );
        var process = ServerProcess.Start(
            "rclone",
            // Without --etag-hash=, a listing computes the hash of every file.
            ["serve", "s3", folder, "--addr", address, "--auth-key", $"{Key},{Key}", "--config=", "--etag-hash="],
            $"{folder}.log"
        );
        try
        {
            using var http = new HttpClient();
            await Until.AnsweredAsync(
                "rclone serves",
                [process],
                async () =>
                {
                    using var response = await http.GetAsync(new Uri($"http://{address}/"), stop);
                    return address;
                },
                stop
            );
            return new FolderBucket(process, ["--s3-endpoint", $"http://{address}", "--s3-credentials", credentials]);
        }
        catch
        {
            await process.DisposeAsync();
            throw;
        }
    }

    /// <inheritdoc/>
    public ValueTask DisposeAsync() => process.DisposeAsync();
}

using System.Globalization;
using System.Net;
using System.Net.Sockets;

namespace RaftCluster.Client;

/// <content>
/// The part of the client that downloads a backup. A backup is too long to buffer and retry as other responses are, so
/// this part sends its request directly over the client's connections (<c>_transport</c>). From <c>_dispatcher</c> and
/// <c>_requests</c> it takes only the client's options.
/// </content>
public partial class RaftClusterClient
{
    private const int BackupChunk = 128 << 10;

    /// <summary>A download that makes no progress for this long is abandoned.</summary>
    private static readonly TimeSpan _backupIdleTimeout = TimeSpan.FromSeconds(60);

    /// <summary>Streams a backup from one node, without retries.</summary>
    /// <param name="endpoint">The node, preferably a follower.</param>
    /// <param name="target">The stream to write to. Its content is valid only if this call succeeds.</param>
    /// <param name="options">The backup options.</param>
    /// <param name="progress">Receives progress reports.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <exception cref="RaftClusterException">
    /// The node rejected the request. The code <c>compacted</c> means that it no longer has the history that the
    /// increment needs.
    /// </exception>
    /// <exception cref="ClusterUnavailableException">
    /// The node was unreachable, or the transfer was interrupted.
    /// </exception>
    /// <exception cref="InvalidDataException">The data is not a backup, or is incomplete.</exception>
    public async Task<BackupResult> BackUpAsync(
        Uri endpoint,
        Stream target,
        BackupOptions? options = null,
        IProgress<BackupProgress>? progress = null,
        CancellationToken cancellation = default
    )
    {
        ArgumentNullException.ThrowIfNull(endpoint);
        ArgumentNullException.ThrowIfNull(target);
        options ??= new BackupOptions();
        // This is cancelled when the node sends nothing for too long: before its response, and then in each read.
        using var silence = new CancellationTokenSource(Timeout.InfiniteTimeSpan, _dispatcher.Options.Time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(silence.Token, cancellation);
        var hasStarted = false;
        try
        {
            silence.CancelAfter(Timeouts.Of(options.Patience ?? _backupIdleTimeout));
            await _dispatcher.CheckAddressAsync(endpoint, either.Token);
            using var request = BackupRequest(endpoint, options);
            using var response = await _transport.Http.SendAsync(request, either.Token);
            if (response.StatusCode != HttpStatusCode.OK)
            {
                throw await RejectionOfAsync(response, endpoint, either.Token);
            }

            hasStarted = true;
            using var validator = new BackupStream();
            await using var body = await response.Content.ReadAsStreamAsync(either.Token);
            var chunk = new byte[BackupChunk];
            while (await ReadBackupChunkAsync(body, chunk, silence, either.Token) is > 0 and var count)
            {
                validator.Append(chunk.AsSpan(0, count));
                await target.WriteAsync(chunk.AsMemory(0, count), cancellation);
                if (validator.Info is { } info)
                {
                    progress?.Report(new BackupProgress(info, validator.Length));
                }
            }

            return validator.Complete(DigestOf(response));
        }
        catch (Exception failed) when (failed is HttpRequestException or SocketException or OperationCanceledException)
        {
            cancellation.ThrowIfCancellationRequested();
            var what = failed switch
            {
                not OperationCanceledException => AttemptSender.Reason(failed),
                _ when hasStarted => "the node stopped responding",
                _ => "it did not start in time",
            };
            throw new ClusterUnavailableException(
                $"No complete backup came from {endpoint.Authority}: {what}.",
                endpoint,
                failed
            );
        }
    }

    /// <summary>Reads an error response, and returns the exception for it.</summary>
    private async Task<RaftClusterException> RejectionOfAsync(
        HttpResponseMessage response,
        Uri endpoint,
        CancellationToken cancellation
    )
    {
        var time = _dispatcher.Options.Time;
        var rejection = await ResponseReader.ReadAsync(response, time, timer: null, max: null, cancellation);
        return RetryPolicy.IsUnavailable(rejection.Status)
            ? new ClusterUnavailableException(rejection.Failure, endpoint)
            : new RaftClusterException(rejection.Failure, endpoint);
    }

    /// <summary>
    /// Reads the next bytes of a backup, and returns their number; 0 at its end. The timer of
    /// <paramref name="silence"/> runs only during this read.
    /// </summary>
    private static async ValueTask<int> ReadBackupChunkAsync(
        Stream body,
        byte[] chunk,
        CancellationTokenSource silence,
        CancellationToken cancellation
    )
    {
        silence.CancelAfter(_backupIdleTimeout);
        try
        {
            var count = await body.ReadAsync(chunk, cancellation);
            // Don't count the time spent writing to the target.
            silence.CancelAfter(Timeout.InfiniteTimeSpan);
            return count;
        }
        catch (IOException broken)
        {
            // Wrap it, so that the caller can't mistake it for a failure of the target disk.
            throw new HttpRequestException(broken.Message, broken);
        }
    }

    private HttpRequestMessage BackupRequest(Uri endpoint, BackupOptions options)
    {
        var target = options.Since is { } since
            ? string.Create(CultureInfo.InvariantCulture, $"/v1/snapshot?since={since}")
            : "/v1/snapshot";
        var request = Requests.Message(_dispatcher.Options, HttpMethod.Get, endpoint, target);
        request.Headers.Put(
            "Accept",
            string.Create(
                CultureInfo.InvariantCulture,
                $"application/vnd.raftcluster.backup; format={BackupInfo.Format}"
            )
        );
        if (options.Consistency is Consistency.Local)
        {
            request.Headers.Put("Raft-Consistency", "local");
        }

        // The node gets four fifths of the timeout, so that it gives up before the client does, and its reason arrives.
        var wait = options.Patience is { } specified ? Timeouts.Of(specified) * 0.8 : _requests.Timeout;
        // A node waits an hour at most.
        request.Headers.Put("Raft-Wait", WireNames.Of(wait.TotalHours < 1 ? wait : TimeSpan.FromHours(1)));
        return request;
    }

    /// <summary>
    /// The backup's SHA-256, from the trailer <c>Content-Digest: sha-256=:BASE64:</c>; null without one.
    /// </summary>
    private static byte[]? DigestOf(HttpResponseMessage response)
    {
        const string begin = "sha-256=:";
        return
            response.TrailingHeaders.TryGetValues("Content-Digest", out var values)
            && values.First() is var text
            && text.StartsWith(begin, StringComparison.Ordinal)
            && text.EndsWith(':')
            ? Convert.FromBase64String(text[begin.Length..^1])
            : null;
    }
}

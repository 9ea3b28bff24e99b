using RaftCluster.Node.Api;
using RaftCluster.Node.Http;

namespace RaftCluster.Node.Features.Backups;

/// <summary>
/// <c>GET /v1/snapshot</c>: streams a backup of this node's rows; with <c>?since=REVISION</c>, an incremental one. It
/// is never forwarded, because a client that chooses a follower wants to spare the leader.
/// </summary>
internal static class SendBackup
{
    private const string Since = "since";
    private const string Digest = "Content-Digest";

    public static async ValueTask RespondAsync(Call call)
    {
        if ((ReadSince(call, out var since) ?? call.Query.RejectUnknown(Since)) is { } error)
        {
            await call.RejectAsync(error);
            return;
        }

        await BackupRequest.RunAsync(call, since);
    }

    /// <summary>
    /// Streams the backup, followed by its hash in a trailer, because the hash is known only at the end.
    /// </summary>
    public static async ValueTask WriteResponseAsync(Call call, BackupReady ready)
    {
        var backup = ready.Backup;
        call.SetHeaders(StatusCodes.Status200OK, backup.Header.Revision);
        var headers = call.Response.Headers;
        headers.ContentType = "application/vnd.raftcluster.backup";
        headers.ContentDisposition = $"attachment; filename=\"{backup.FileName}\"";
        CacheHeaders.ForbidStoring(call.Response);
        headers.Trailer = Digest;

        // Kestrel sends trailers only in HTTP/2. For HTTP/1.1, ChunkedBody writes the chunks and the trailer itself.
        var chunks = call.Request.Protocol == HttpProtocol.Http11 ? new ChunkedBody(call.Response.BodyWriter) : null;
        if (chunks is not null)
        {
            headers.TransferEncoding = "chunked";
        }

        try
        {
            var (_, hash) = await backup.WriteAsync(chunks ?? call.Response.Body, call.Aborted);
            var digest = $"sha-256=:{Convert.ToBase64String(hash)}:";
            if (chunks is not null)
            {
                await chunks.EndAsync(Digest, digest, call.Aborted);
            }
            else if (call.Response.SupportsTrailers())
            {
                call.Response.AppendTrailer(Digest, digest);
            }
        }
        catch (Exception broken) when (call.Node.Get<BackupSource>().HandleFailure(broken))
        {
            // Part of the backup was sent. Closing the connection leaves it without its end and its digest, so the
            // client notices.
            call.Abort();
        }
    }

    private static Problem? ReadSince(Call call, out long? since)
    {
        since = null;
        if (call.Query.Take(Since) is not { } text)
        {
            return null;
        }

        since = Numbers.Read(text, min: 0, max: long.MaxValue);
        return since is null ? Problem.Malformed(Since, "since must be a revision number (an integer)") : null;
    }
}

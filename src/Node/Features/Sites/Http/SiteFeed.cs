using System.Buffers;
using System.Buffers.Text;
using System.Net.Http.Headers;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Identity;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Http;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.Sites;

/// <summary>
/// <c>GET /v1/sites/{name}/changes</c>: replication between sites, which are clusters that share tables. The site in
/// the path calls this to pull one page of changes from this cluster. It identifies itself by its current <c>id</c>,
/// and by its first id, the <c>lineage</c>, which a restore from a backup keeps. The request has two forms:
/// <list type="bullet">
/// <item><c>from=REVISION</c> reads the change log, and waits for changes as long as <c>wait</c> allows.</item>
/// <item>
/// <c>copy=TABLE&amp;at=REVISION&amp;after=BOOKMARK</c> reads a table's next page of rows. The bookmark says where the
/// previous page ended. With <c>digest</c> it returns only a hash of the page's rows. The table <c>$revoked</c>
/// stands for the notices of revocations, since the revision <c>from</c>.
/// </item>
/// </list>
/// </summary>
internal static class SiteFeed
{
    private const int MaxBookmarkLength = 2048;

    public static ValueTask RespondAsync(Call call)
    {
        var copy = call.Query.Take("copy");
        var after = call.Query.Take("after") ?? "";
        var id = call.Query.Take("id");
        var firstId = call.Query.Take("lineage");
        var from = Numbers.Read(call.Query.Take("from") ?? "1", 1, long.MaxValue);
        var at = Numbers.Read(call.Query.Take("at") ?? "1", 1, long.MaxValue);
        var digestProblem = call.Query.TakeFlag("digest", out var isDigest);
        var problem =
            SitePath.Read(call, out var name)
            ?? digestProblem
            ?? call.Query.RejectUnknown("copy", "after", "from", "at", "id", "lineage", "digest")
            ?? Require(from is not null, "from", "a revision of at least 1")
            ?? Require(at is not null, "at", "a revision of at least 1")
            ?? Require(id is null || SiteIds.Read(id) is not null, "id", "16 hexadecimal digits")
            ?? Require(firstId is null || SiteIds.Read(firstId) is not null, "lineage", "16 hexadecimal digits")
            ?? Require(
                copy is null or SystemTables.Revoked || TableNames.IsValid(copy),
                "copy",
                $"the name of a shared table: {TableNames.Form}"
            )
            ?? Require(
                after.Length < MaxBookmarkLength && Base64.IsValid(after),
                "after",
                "the position at which the previous page ended, in base64"
            );
        var feed = new SiteChanges(call, name, SiteIds.Read(id) ?? 0, SiteIds.Read(firstId), AcceptedBy(call));
        if (problem is not null)
        {
            return call.RejectAsync(problem);
        }

        if (copy is null)
        {
            return feed.FollowAsync(from!.Value);
        }

        return copy == SystemTables.Revoked
            ? feed.ListRevocationsAsync(from!.Value, at!.Value, Convert.FromBase64String(after))
            : feed.CopyAsync(copy, at!.Value, Convert.FromBase64String(after), isDigest);
    }

    /// <summary>
    /// Reads the parameters of <c>Accept</c>. <c>format</c> is the other site's page format. <c>list</c> identifies the
    /// list of shared tables that it has cached, which need not be sent again. <c>deltas</c>, <c>echo</c> and <c>at</c>
    /// are its <c>PageOptions</c>.
    /// </summary>
    private static (byte Format, ulong? List, PageOptions Options) AcceptedBy(Call call)
    {
        var parameters = MediaTypeHeaderValue.TryParse(call.Request.Headers.Accept, out var accepted)
            ? accepted.Parameters
            : [];
        return (
            (byte)(Numbers.Read(Find("format") ?? "", 1, byte.MaxValue) ?? SiteFormat.Unstated),
            SiteIds.Read(Find("list")),
            new PageOptions(
                Deltas: Find("deltas") == "1",
                Echo: Find("echo") == "1",
                SiteIds.ReadClaim(Find("at")) ?? default
            )
        );

        string? Find(string name) => parameters.FirstOrDefault(one => one.Name == name)?.Value;
    }

    private static Problem? Require(bool holds, string parameter, string form) =>
        holds ? null : Problem.Malformed(parameter, $"{parameter} must be {form}");

    /// <summary>Sends a page. <c>Rest</c> has the further chunks of a long transaction, or is null.</summary>
    public static ValueTask WriteResponseAsync(Call call, SitePageRead read)
    {
        call.SetHeaders(StatusCodes.Status200OK, read.Page.Head.Revision);
        call.Response.ContentType = SitePage.ContentType;
        CacheHeaders.ForbidStoring(call.Response);
        var first = read.Page.ToArray();
        return read.Rest is null || call.IsHead ? call.EndAsync(first) : SendInChunksAsync(call, first, read.Rest);
    }

    private static async ValueTask SendInChunksAsync(Call call, byte[] first, IEnumerable<ReadOnlyMemory<byte>> rest)
    {
        // Reserve for three chunks. The first stays in memory, and each further one is held twice: as it was read, and
        // in the server's output buffer.
        if (call.ReserveResponseOrReject(3L * first.Length) is { } rejection)
        {
            await call.RejectAsync(rejection);
            return;
        }

        try
        {
            if (HttpProtocol.IsHttp10(call.Request.Protocol))
            {
                // Some proxies use HTTP/1.0. Without chunked encoding, only the length reveals a truncated page.
                call.Response.ContentLength = first.Length + rest.Sum(static chunk => (long)chunk.Length);
            }

            foreach (var chunk in rest.Prepend(first))
            {
                // A later chunk may be longer than the first, so the reservation is adjusted for each.
                call.ReserveResponse(first.Length + (2L * chunk.Length));
                call.Response.BodyWriter.Write(chunk.Span);

                // The flush fails if the other site has gone, or reads too slowly.
                if (!await SlicedResponse.FlushAsync(call, holdsMemory: true))
                {
                    call.Abort();
                    return;
                }
            }
        }
        catch (IOException)
        {
            // A truncated page must not look complete.
            call.Abort();
        }
    }
}

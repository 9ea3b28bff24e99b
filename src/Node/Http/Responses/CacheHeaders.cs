using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Consistency;

namespace RaftCluster.Node.Http;

/// <summary>
/// Decides what proxies and browsers may do with a response of the API. <c>no-transform</c> forbids compression,
/// which weakens an ETag so that <c>If-Match</c> never accepts it.
/// </summary>
internal static class CacheHeaders
{
    private const string Private = "private, no-cache, no-transform";
    private const string Cacheable = "no-transform";
    private const string VariesBy = $"{HeaderNames.Consistency}, {HeaderNames.Session}, Accept";

    /// <summary>Sets the default, unless the handler or the leader has already decided.</summary>
    public static void Set(Call call)
    {
        var headers = call.Response.Headers;
        if (call.Route?.RightToRead == Right.None || headers.CacheControl.Count > 0)
        {
            return;
        }

        var isCacheable =
            call is { Caller: null, HasOptions: true }
            && call.Options is { Consistency: ReadConsistency.Local, Replicas: null, Site: not SiteChoice.Home }
            && !call.IsWrite;
        headers.CacheControl = isCacheable ? Cacheable : Private;

        // A linearizable read has the same URL, unless the query names the consistency.
        if (isCacheable && call.Request.Headers.ContainsKey(HeaderNames.Consistency))
        {
            headers.Vary = VariesBy;
        }
    }

    /// <summary>Keeps a response out of every cache, including the browser's own.</summary>
    public static void ForbidStoring(HttpResponse response)
    {
        var headers = response.Headers;
        var protectsTag = headers.ETag.Count > 0 && headers.CacheControl is [Private or Cacheable];
        headers.CacheControl = protectsTag ? "no-store, no-transform" : "no-store";
    }
}

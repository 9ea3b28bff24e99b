using System.Globalization;
using RaftCluster.Node.Api;

namespace RaftCluster.Node.Http;

/// <summary>Handles <c>If-None-Match</c> for a read of one resource with an entity tag.</summary>
internal static class Conditional
{
    /// <summary>Sets the status and the headers: 304 if the client's tag is current, and otherwise 200.</summary>
    /// <param name="changedAt">The revision of the resource's last change.</param>
    /// <param name="version">How often it was written.</param>
    /// <param name="revision">The revision that the response reports.</param>
    /// <param name="mayBeUnchanged">False if its representation may have changed since that revision.</param>
    /// <returns>Whether it is unchanged, so that no body follows.</returns>
    public static bool SetHeaders(Call call, long changedAt, long version, long revision, bool mayBeUnchanged = true)
    {
        // The condition If-None-Match fails if one of the client's tags matches the resource's revision.
        var clientHasCurrentTag = call.Options.IfNoneMatch is { } tags && !tags.IfNoneMatch().Accepts(changedAt);
        var isUnchanged = mayBeUnchanged && clientHasCurrentTag;
        call.SetHeaders(isUnchanged ? StatusCodes.Status304NotModified : StatusCodes.Status200OK, revision);
        call.Response.Headers.ETag = Call.ETag(changedAt);
        call.Response.Headers[HeaderNames.Version] = version.ToString(CultureInfo.InvariantCulture);
        return isUnchanged;
    }
}

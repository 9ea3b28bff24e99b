using System.Globalization;
using System.Text.Unicode;
using RaftCluster.Node.Api;

namespace RaftCluster.Node.Http;

/// <summary>Writes the responses that all kinds of writes share.</summary>
internal static class RowResponses
{
    /// <summary>Responds that a row was written: 201 for a new one, 200 for one that was replaced.</summary>
    /// <param name="revision">The revision that wrote it.</param>
    /// <param name="lease">The lease it is on; 0 for none.</param>
    /// <param name="existed">
    /// Whether the resource existed although its version is 1, as the table <c>kv</c> does before its first definition.
    /// The status is then 200.
    /// </param>
    public static ValueTask WrittenAsync(Call call, long revision, long version, long lease = 0, bool existed = false)
    {
        SetWritten(call, revision, version, existed);
        // This is the most frequent response, so it is formatted on the stack. Three numbers of 19 digits fit.
        Span<byte> body = stackalloc byte[96];
        _ = Utf8.TryWrite(
            body,
            CultureInfo.InvariantCulture,
            $"{{\"revision\":{revision},\"version\":{version}{LeaseJsonMember(lease)}}}",
            out var length
        );
        call.Response.ContentType = "application/json";
        return call.EndAsync(body[..length]);
    }

    /// <summary>The JSON member that names a lease; empty for none.</summary>
    public static string LeaseJsonMember(long lease) =>
        lease == 0 ? "" : string.Create(CultureInfo.InvariantCulture, $",\"lease\":{lease}");

    public static ValueTask DeletedAsync(Call call, long revision)
    {
        call.SetHeaders(StatusCodes.Status200OK, revision);
        return call.EndJsonAsync($"{{\"revision\":{revision},\"deleted\":true}}");
    }

    public static ValueTask DeletedAsync(Call call, long revision, long count)
    {
        call.SetHeaders(StatusCodes.Status200OK, revision);
        return call.EndJsonAsync($"{{\"revision\":{revision},\"deleted\":{count}}}");
    }

    /// <summary>Sets status and headers of a response about a row that was written.</summary>
    public static void SetWritten(Call call, long revision, long version, bool existed = false)
    {
        call.SetHeaders(version == 1 && !existed ? StatusCodes.Status201Created : StatusCodes.Status200OK, revision);
        call.Response.Headers.ETag = Call.ETag(revision);
        call.Response.Headers[HeaderNames.Version] = version.ToString(CultureInfo.InvariantCulture);
    }
}

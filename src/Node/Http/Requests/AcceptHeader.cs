using Microsoft.Net.Http.Headers;

namespace RaftCluster.Node.Http;

/// <summary>Chooses a response's media type by the request's <c>Accept</c> header (RFC 9110, 12.5.1).</summary>
internal static class AcceptHeader
{
    /// <summary>Whether a request asks for NDJSON instead of one JSON document.</summary>
    public static bool PrefersLines(HttpRequest request) =>
        Prefers(request, "application/x-ndjson", usual: "application/json");

    /// <summary>Whether a request names a type, and rates it at least as high as the usual one.</summary>
    public static bool Prefers(HttpRequest request, string type, string usual)
    {
        var accept = request.Headers.Accept.ToString();
        return accept.Contains(type, StringComparison.OrdinalIgnoreCase)
            && Rate(accept, type).Quality is > 0 and var quality
            && quality >= Rate(accept, usual).Quality.GetValueOrDefault();
    }

    /// <summary>Rates a type by the most specific ranges that match it.</summary>
    /// <returns>
    /// Its quality, or null if no range matches; and its position, which is last if the header does not name it.
    /// </returns>
    public static (double? Quality, int Position) Rate(string accept, string type)
    {
        if (MediaTypeHeaderValue.TryParseList([accept], out var ranges))
        {
            foreach (var name in (string[])[type, $"{type.Split('/')[0]}/*", "*/*"])
            {
                var matching = ranges
                    .Index()
                    .Where(range => range.Item.MediaType.Equals(name, StringComparison.OrdinalIgnoreCase))
                    .ToList();
                if (matching.Count > 0)
                {
                    var quality = matching.Max(static range => range.Item.Quality ?? 1);
                    return (quality, name == type ? matching[0].Index : int.MaxValue);
                }
            }
        }

        return (null, int.MaxValue);
    }
}

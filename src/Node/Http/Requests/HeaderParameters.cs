using RaftCluster.Node.Api;

namespace RaftCluster.Node.Http;

/// <summary>
/// Lets a query parameter stand for each header of the API that is not a <see cref="RequestOption"/>. The parameter is
/// moved into its header, so handlers, the request's hash and the nodes that it is forwarded to see only the header.
/// </summary>
internal static class HeaderParameters
{
    private static readonly (string Header, string Name)[] _all = Array.ConvertAll<string, (string, string)>(
        [HeaderNames.LastEventId, HeaderNames.IdempotencyRepeat, HeaderNames.Hedge, HeaderNames.Incarnation],
        static header => (header, RequestOptionNames.ParameterOf(header))
    );

    /// <summary>Removes those parameters from a target, and sets their headers.</summary>
    /// <returns>The error; null if they are valid.</returns>
    public static Problem? Move(ref RequestTarget target, IHeaderDictionary headers)
    {
        foreach (var (header, name) in _all)
        {
            if (
                target.Query.Contains(name, StringComparison.Ordinal)
                && MoveOne(ref target, headers, header, name) is { } problem
            )
            {
                return problem;
            }
        }

        return null;
    }

    private static Problem? MoveOne(ref RequestTarget target, IHeaderDictionary headers, string header, string name)
    {
        var pairs = target.Query.Split('&').ToLookup(pair => pair.Split('=', 2)[0] == name);
        if (pairs[true].FirstOrDefault() is not { } found)
        {
            return null;
        }

        if (pairs[true].Skip(1).Any())
        {
            return Problem.Malformed(name, $"{name} is specified twice");
        }

        // A line break would end the header when the request is forwarded.
        var value = PercentEncoding.DecodeQuery(found.AsSpan(name.Length).TrimStart('='));
        if (value is null || value.AsSpan().ContainsAnyExceptInRange(' ', '~'))
        {
            return Problem.Malformed(name, $"the value of {name} is malformed: printable ASCII is expected");
        }

        target = target with { Query = string.Join('&', pairs[false]) };
        if (headers[header].ToString().Length == 0)
        {
            headers[header] = value;
            return null;
        }

        // A reconnecting EventSource repeats its URL, and sends its newer position in the header.
        return header == HeaderNames.LastEventId
            ? null
            : Problem.Malformed(name, $"{name} is specified twice: as a parameter and as {header}");
    }
}

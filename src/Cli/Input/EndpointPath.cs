namespace RaftCluster.Cli;

/// <summary>
/// Validates the path of an endpoint. A proxy's path is allowed. An API path, as copied from an example, would be
/// prefixed to every key.
/// </summary>
internal static class EndpointPath
{
    private const string Rows = "/v1/kv";

    private static readonly string[] _resources =
    [
        "kv",
        "tables",
        "txn",
        "batch",
        "changes",
        "cluster",
        "members",
        "node",
        "locks",
        "leases",
        "tokens",
        "snapshot",
        "compact",
        "sites",
        "conflicts",
    ];

    /// <summary>
    /// Returns an error that also says where rows written through this endpoint went; null if the path is valid.
    /// </summary>
    internal static string? Validate(Uri endpoint)
    {
        var path = endpoint.AbsolutePath.TrimEnd('/');
        var parts = path.Split('/', StringSplitOptions.RemoveEmptyEntries);
        var correctUrl = endpoint.GetLeftPart(UriPartial.Authority);
        if (parts is ["ui"] || endpoint.Fragment.Length > 0)
        {
            return $"the endpoint {endpoint} is the address of a web page: use {correctUrl}.";
        }

        // A proxy's path may start with /v1 too, so only /v1 alone or before a resource of the API is an error.
        var isApiPath =
            parts is ["v1" or "V1", ..]
            && (parts.Length == 1 || _resources.Contains(parts[1], StringComparer.OrdinalIgnoreCase));
        if (!isApiPath)
        {
            return null;
        }

        var error = $"the endpoint {endpoint} must not include an API path: use {correctUrl}.";
        if (!path.StartsWith(Rows, StringComparison.Ordinal))
        {
            return error;
        }

        // With the endpoint /v1/kv/app, a put of the key "a" went to /v1/kv/app/v1/kv/a, and so wrote the key
        // "app/v1/kv/a".
        var begins = Uri.UnescapeDataString((path[Rows.Length..] + Rows + "/").TrimStart('/'));
        return error
            + $"\nRows that were written with this endpoint have keys that begin with {begins}. This command "
            + $"copies them to the intended keys:\n  raftctl list --prefix '{begins}' --json -e {correctUrl} | "
            + $"raftctl import - --prefix '{begins}' --to '' -e {correctUrl}";
    }
}

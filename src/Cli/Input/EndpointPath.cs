namespace RaftCluster.Cli;

/// <summary>
/// The path behind an endpoint's host and port. A path may be that of a proxy before the nodes; one of the API itself, as people copy it from
/// an example, makes every key begin with it.
/// </summary>
internal static class EndpointPath
{
    private const string Rows = "/v1/kv";

    private static readonly string[] _resources =
        ["kv", "tables", "txn", "batch", "changes", "cluster", "members", "node", "locks", "leases", "tokens", "snapshot", "compact", "sites", "conflicts"];

    /// <summary>What is wrong with it, and where the rows are that were written by it; null when nothing is.</summary>
    internal static string? FaultOf(Uri endpoint)
    {
        var path = endpoint.AbsolutePath.TrimEnd('/');
        var parts = path.Split('/', StringSplitOptions.RemoveEmptyEntries);
        var right = endpoint.GetLeftPart(UriPartial.Authority);
        if (parts is ["ui"] || endpoint.Fragment.Length > 0)
        {
            return $"the endpoint {endpoint} is the address of a web page: write {right}.";
        }

        if (parts is not ["v1" or "V1", ..] || (parts.Length > 1 && !_resources.Contains(parts[1], StringComparer.OrdinalIgnoreCase)))
        {
            return null;
        }

        var fault = $"the endpoint {endpoint} has a path of the API in it: write {right}.";
        if (!path.StartsWith(Rows, StringComparison.Ordinal))
        {
            return fault;
        }

        var begins = Uri.UnescapeDataString((path[Rows.Length..] + Rows + "/").TrimStart('/'));
        return fault + $"\nRows that were written with it have keys that begin with {begins}. This copies them to where they belong:\n"
            + $"  raftctl list --prefix '{begins}' --json -e {right} | raftctl import - --prefix '{begins}' --to '' -e {right}";
    }
}

namespace RaftCluster.Client;

/// <summary>Detects endpoints that were copied from an example together with an API path.</summary>
internal static class SettingsEndpoints
{
    private const string Rows = "/v1/kv";

    /// <summary>
    /// Returns warnings for endpoints that include the API path, which then prefixes every key. They still apply as
    /// written, because existing rows are stored under those keys.
    /// </summary>
    internal static IEnumerable<string> Warnings(RaftClusterSettings settings) =>
        settings
            .Endpoints.Where(endpoint =>
                Uri.TryCreate(endpoint, UriKind.Absolute, out var url)
                && url.AbsolutePath.StartsWith(Rows, StringComparison.OrdinalIgnoreCase)
            )
            .Select(endpoint =>
                $"{nameof(settings.Endpoints)}: {endpoint} has a path of the API in it, "
                + $"so that every key begins with v1/kv/; "
                + $"'raftctl get a -e {endpoint}' says how the rows are moved to where they belong"
            );
}

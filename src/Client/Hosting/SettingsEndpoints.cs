using RaftCluster.Shared;

namespace RaftCluster.Client;

/// <summary>
/// Detects endpoints that include the API path, as <c>http://host:8001/v1/kv</c> does. The client appends that path
/// itself, so the key <c>a</c> would be stored as <c>v1/kv/a</c>.
/// </summary>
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
                UrlText.TryParse(endpoint, out var url)
                && url.AbsolutePath.StartsWith(Rows, StringComparison.OrdinalIgnoreCase)
            )
            .Select(endpoint =>
                $"{nameof(settings.Endpoints)}: {endpoint} includes an API path, so every key begins with "
                + $"v1/kv/; 'raftctl get a -e {endpoint}' shows how to move the rows to the intended keys"
            );
}

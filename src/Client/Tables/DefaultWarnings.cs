using System.Collections.Concurrent;
using System.Text.Json.Nodes;

namespace RaftCluster.Client;

/// <summary>
/// Warns if a column's constant default has replaced another value that a typed write omitted. The write itself stays
/// as it is, because programs omit values in order to get the defaults.
/// </summary>
internal sealed class DefaultWarnings(ClientTelemetry telemetry, TimeProvider time)
{
    private static readonly TimeSpan _maxAge = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(5);

    // The columns with a constant default, by table.
    private readonly ConcurrentDictionary<string, (long ReadAt, Column[] Columns)> _tables = new();

    /// <summary>Call it after a successful write. It never throws.</summary>
    internal async Task WarnAsync(
        OmittedValues omitted,
        TableCatalog catalog,
        WriteOptions? options,
        CancellationToken cancellation
    )
    {
        var isFresh = _tables.TryGetValue(omitted.Table, out var known) && time.GetElapsedTime(known.ReadAt) < _maxAge;
        if (!telemetry.ReportsLossyWrites || (isFresh && known.Columns is []))
        {
            return;
        }

        try
        {
            var values = omitted.Find();
            var columns = known.Columns ?? [];
            if (!isFresh && values.Count > 0)
            {
                // Concurrent writes, and those after a failure, use the old entry instead of sending more requests.
                _tables[omitted.Table] = (time.GetTimestamp(), columns);

                // A leaderless table takes writes while the cluster has no leader.
                var read = new ReadOptions
                {
                    Consistency = Consistency.Local,
                    Patience = _timeout,
                    Session = options?.Session,
                };
                var definition = await catalog.GetAsync(omitted.Table, read, cancellation);
                columns = [.. (definition?.Columns ?? []).Where(HasConstantDefault)];
                _tables[omitted.Table] = (time.GetTimestamp(), columns);
            }

            var replaced = columns
                .Where(column => values.Exists(one => one.Key == column.Name && !IsDefault(one.Value, column)))
                .Select(static column => column.Name)
                .ToList();
            if (replaced.Count > 0)
            {
                telemetry.WarnOfReplacedValues(omitted.Table, omitted.Type, replaced);
            }
        }
        catch (Exception failed) when (failed is not OutOfMemoryException)
        {
            // The write has succeeded, so the call must not fail, even if its token may not read the definition.
        }
    }

    /// <summary>A caller who omits a generated id or time has asked for one.</summary>
    private static bool HasConstantDefault(Column column) =>
        column.Default?.GetRawText() is not (null or "\"now\"" or "\"uuid\"");

    private static bool IsDefault(JsonNode? value, Column column) =>
        JsonNode.DeepEquals(value, JsonNode.Parse(column.Default!.Value.GetRawText()));
}

using System.Net;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace RaftCluster.Client;

/// <content>The call by which a service defines a table at each start.</content>
public partial class TableCatalog
{
    private static readonly TimeSpan _buildPause = TimeSpan.FromMilliseconds(200);

    /// <summary>
    /// Creates a table, or adds the columns and indexes that it lacks, and waits until those are built. It never drops,
    /// narrows or erases, so old and new instances may call it in any order. Only a change needs an administrator.
    /// </summary>
    /// <param name="name">The table's name.</param>
    /// <param name="definition">Its columns, and the settings with which a new table starts.</param>
    /// <param name="options">Its indexes, and whether this is a dry run.</param>
    /// <param name="cancellation">Ends the wait, but not a build.</param>
    /// <exception cref="RaftClusterException">
    /// <c>table-conflict</c>: the definition contradicts the table, or an index has failed.
    /// </exception>
    /// <example>
    /// <code>
    /// await client.Tables.EnsureSchemaAsync("users", new TableDefinition
    /// {
    ///     Columns =
    ///     [
    ///         new Column("name", ColumnType.Text),
    ///         new Column("email", ColumnType.Text).OrNull(),
    ///         new Column("logins", ColumnType.Number).WithDefault(0),
    ///         Column.Time("since").WithDefault("\"now\""),
    ///     ],
    /// });
    /// </code>
    /// </example>
    public virtual Task<EnsureResult> EnsureSchemaAsync(
        string name,
        TableDefinition definition,
        EnsureOptions? options = null,
        CancellationToken cancellation = default
    )
    {
        ArgumentNullException.ThrowIfNull(definition);
        return EnsureSchemaAsync(name, Json(definition), options, cancellation);
    }

    /// <summary>Like the other overload, with the definition as raw JSON, which may have <c>indexes</c>.</summary>
    /// <inheritdoc cref="EnsureSchemaAsync(string, TableDefinition, EnsureOptions?, CancellationToken)"/>
    public virtual async Task<EnsureResult> EnsureSchemaAsync(
        string name,
        ReadOnlyMemory<byte> definition,
        EnsureOptions? options = null,
        CancellationToken cancellation = default
    )
    {
        using var scope = CallScope.Begin();
        options ??= new EnsureOptions();
        var target = $"{Path}/{KeyPath.Encode(name)}/ensure{(options.DryRun ? "?dry-run=true" : "")}";
        var body = options.Indexes.Count == 0 ? definition : WithIndexes(definition.Span, options.Indexes);
        var write = new WriteOptions { ContentType = "application/json", Patience = options.Patience };
        var result = await SendAsync();
        while (result.Building.Count > 0 && !options.DryRun)
        {
            await BlockingCalls.DelayAsync(_buildPause, _dispatcher.Time, cancellation);
            var next = await SendAsync();
            result = next with
            {
                Changes = [.. result.Changes, .. next.Changes],
                Warnings = [.. result.Warnings.Union(next.Warnings)],
            };
        }

        return result;

        async Task<EnsureResult> SendAsync()
        {
            var call = _requests.Write("table.ensure", HttpMethod.Post, target, body, write);
            var response = await _dispatcher.SendAsync(call with { IsDryRun = options.DryRun }, cancellation);
            return response.Status is HttpStatusCode.NotFound
                ? throw new RaftClusterException(response.Failure, endpoint: null)
                : Requests.Body(response, ClientJson.Default.EnsureResult);
        }
    }

    private static byte[] WithIndexes(ReadOnlySpan<byte> definition, IDictionary<string, IndexDefinition> indexes)
    {
        var start = definition.StartsWith(Encoding.UTF8.Preamble) ? Encoding.UTF8.Preamble.Length : 0;
        if (
            JsonNode.Parse(definition[start..]) is not JsonObject json
            || (json["indexes"] ??= new JsonArray()) is not JsonArray list
        )
        {
            // The node rejects it, and names the mistake.
            return definition.ToArray();
        }

        foreach (var (name, index) in indexes)
        {
            var named = JsonSerializer.SerializeToNode(index, ClientJson.Default.IndexDefinition)!;
            named["name"] = name;
            list.Add(named);
        }

        return Encoding.UTF8.GetBytes(json.ToJsonString());
    }
}

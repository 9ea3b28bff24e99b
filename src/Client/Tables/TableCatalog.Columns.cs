using System.Text;
using System.Text.Json;

namespace RaftCluster.Client;

/// <content>
/// The part of the client's API for tables that adds or drops one column. The leader applies the change to the current
/// definition. <c>_requests</c> builds a call, and <c>ChangeAsync</c> sends it.
/// </content>
public partial class TableCatalog
{
    /// <summary>Adds a column, or replaces the one with its name. The other columns stay.</summary>
    /// <param name="table">The table's name.</param>
    /// <param name="column">The column. If the table has rows, a new one is nullable or has a constant default.</param>
    /// <param name="options">The precondition on the current definition.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <exception cref="RaftClusterException"><c>table-conflict</c>: existing rows would not fit.</exception>
    public virtual Task<DefineResult> AddColumnAsync(
        string table,
        Column column,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    ) => PutColumnAsync(table, column, query: "", options, cancellation);

    /// <summary>
    /// Adds a column, and erases the hidden values under its name, even if a definition had only omitted it. A column
    /// that the table has already keeps its values, so the call is safe to repeat.
    /// </summary>
    /// <inheritdoc cref="AddColumnAsync"/>
    public virtual Task<DefineResult> AddEmptyColumnAsync(
        string table,
        Column column,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    ) => PutColumnAsync(table, column, "?erase=true", options, cancellation);

    private Task<DefineResult> PutColumnAsync(
        string table,
        Column column,
        string query,
        WriteOptions? options,
        CancellationToken cancellation
    )
    {
        ArgumentNullException.ThrowIfNull(column);
        var json = JsonSerializer.SerializeToNode(column, ClientJson.Default.Column)!.AsObject();
        _ = json.Remove("name");
        var body = Encoding.UTF8.GetBytes(json.ToJsonString());
        options = (options ?? WriteOptions.Default).AtLeastQuorum() with { ContentType = "application/json" };
        return ChangeAsync(
            _requests.Write("column.add", HttpMethod.Put, PathOf(table, column.Name) + query, body, options),
            cancellation
        );
    }

    /// <summary>Drops a column with its values. The other columns stay.</summary>
    /// <param name="table">The table's name.</param>
    /// <param name="column">The column's name.</param>
    /// <param name="options">The precondition on the current definition.</param>
    /// <param name="cancellation">Cancels the call.</param>
    /// <exception cref="RaftClusterException">There is no such column, or an index has it.</exception>
    public virtual Task<DefineResult> DropColumnAsync(
        string table,
        string column,
        WriteOptions? options = null,
        CancellationToken cancellation = default
    ) =>
        ChangeAsync(
            _requests.Write(
                "column.drop",
                HttpMethod.Delete,
                PathOf(table, column),
                body: default,
                (options ?? WriteOptions.Default).AtLeastQuorum()
            ),
            cancellation
        );

    private static string PathOf(string table, string column) =>
        $"{Path}/{KeyPath.Encode(table)}/columns/{KeyPath.Encode(column)}";
}

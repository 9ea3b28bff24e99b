using System.Text;
using System.Text.Json;
using Microsoft.Data.Sqlite;

namespace RaftCluster.Replica.Storage;

/// <summary>
/// The combined effect of the device's pending edits on one row. A read applies it to the row that was downloaded from
/// the cluster.
/// </summary>
/// <param name="Changed">
/// The names of the changed columns as a JSON array; null if the edits replace the cluster's row entirely.
/// </param>
/// <param name="Value">The complete row after the edits; null if they deleted it.</param>
internal sealed record RowOverlay(string? Changed, byte[]? Value)
{
    /// <summary>
    /// The overlay of a single edit. Its <c>Value</c> is null for a delete, and its <c>Base</c> for an insert.
    /// </summary>
    public static RowOverlay Of(ReplicaChange change)
    {
        if (change.Value is null)
        {
            return new RowOverlay(Changed: null, Value: null);
        }

        // An insert's null columns don't count as changes, so they don't erase values of a row that the cluster already
        // has.
        var value = new RowJson(change.Value);
        var changed = new RowJson(change.Base)
            .Differences(value)
            .Where(name => change.Base is not null || !value[name].AsSpan().SequenceEqual("null"u8));
        return new RowOverlay(TextOf(changed), change.Value);
    }

    /// <summary>Reads a query's row that has the columns <c>changed</c> and <c>value</c>.</summary>
    public static RowOverlay Read(SqliteDataReader row) => new(row[0] as string, row[1] as byte[]);

    /// <summary>Combines this overlay with a later edit, or with the overlay of several later edits.</summary>
    public RowOverlay Then(RowOverlay later)
    {
        // This overlay deleted the row, or the later one deletes or replaces it. Then nothing of the cluster's row
        // remains.
        if (Value is null || later.Changed is null)
        {
            return later with { Changed = null };
        }

        // An overlay that replaced the row still does. Otherwise the changed columns add up.
        var changed = Changed is null ? null : TextOf(NamesIn(Changed).Union(NamesIn(later.Changed)));
        return new RowOverlay(changed, later.ApplyTo(Value));
    }

    /// <summary>
    /// Applies the overlay to the cluster's row. For both the argument and the result, null means that there is no row.
    /// </summary>
    public byte[]? ApplyTo(byte[]? row) =>
        row is null || Changed is null
            ? Value
            : new RowJson(row).CopyColumns(NamesIn(Changed), new RowJson(Value)).ToBytes();

    private static List<string> NamesIn(string text)
    {
        using var json = JsonDocument.Parse(text);
        return [.. json.RootElement.EnumerateArray().Select(static name => name.GetString()!)];
    }

    private static string TextOf(IEnumerable<string> names) =>
        Encoding.UTF8.GetString(
            RowJson.Write(json =>
            {
                json.WriteStartArray();
                foreach (var name in names)
                {
                    json.WriteStringValue(name);
                }

                json.WriteEndArray();
            })
        );
}

using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json;

namespace RaftCluster.Replica;

/// <summary>
/// A change of one row, for <see cref="LocalReplica.WriteAsync(ReplicaChange[])"/>. A <see cref="ReplicaTable{T}"/>
/// makes it.
/// </summary>
public sealed class ReplicaChange
{
    private const int MaxKeyLength = 1024;

    private static readonly UTF8Encoding _strict = new(
        encoderShouldEmitUTF8Identifier: false,
        throwOnInvalidBytes: true
    );

    internal ReplicaChange(string table, string key, byte[]? seen, byte[]? value)
    {
        Table = table;
        Key = key;
        Base = seen;
        Value = value;
    }

    /// <summary>The row's table.</summary>
    public string Table { get; }

    /// <summary>The row's key.</summary>
    public string Key { get; }

    /// <summary>The row as the app saw it; null for an insert.</summary>
    internal byte[]? Base { get; }

    /// <summary>The row as the app wrote it; null for a delete.</summary>
    internal byte[]? Value { get; }

    /// <summary>
    /// The earlier writes that used the same row as their base; null for an insert. This change is rebased on them, so
    /// that it does not conflict with the app's own writes.
    /// </summary>
    internal WrittenColumns? Earlier { get; init; }

    /// <summary>How a patch relates to the object that was read; null for other changes, and after rebasing.</summary>
    internal WrittenColumns.Edit? Edit { get; init; }

    /// <summary>
    /// Whether it is a patch that changes no column. One that follows another from the same read may undo that, which
    /// only rebasing shows.
    /// </summary>
    internal bool IsEmpty =>
        Edit is not { Number: > 1 } && Base is not null && Value is not null && Base.AsSpan().SequenceEqual(Value);

    /// <summary>Rejects a key that no row can have.</summary>
    internal static string Checked(string key)
    {
        ArgumentException.ThrowIfNullOrEmpty(key);
        return _strict.GetByteCount(key) <= MaxKeyLength && !key.Contains('\0', StringComparison.Ordinal)
            ? key
            : throw new ArgumentException(
                $"A key must have at most {MaxKeyLength} bytes of UTF-8, and no NUL.",
                nameof(key)
            );
    }

    /// <summary>The changes as the <c>rows</c> of an uploaded write.</summary>
    internal static byte[] ToJson(IEnumerable<ReplicaChange> changes) =>
        RowJson.Write(json =>
        {
            json.WriteStartArray();
            foreach (var change in changes)
            {
                json.WriteStartObject();
                json.WriteString("table", change.Table);
                json.WriteString("key", change.Key);
                json.WritePropertyName("base");
                json.WriteRawValue(change.Base ?? "null"u8, skipInputValidation: true);
                json.WritePropertyName("value");
                json.WriteRawValue(change.Value ?? "null"u8, skipInputValidation: true);
                json.WriteEndObject();
            }

            json.WriteEndArray();
        });

    internal static List<ReplicaChange> FromJson(byte[] rows)
    {
        using var json = RowJson.Parse(rows);
        return
        [
            .. json
                .RootElement.EnumerateArray()
                .Select(static row => new ReplicaChange(
                    row.GetProperty("table").GetString()!,
                    row.GetProperty("key").GetString()!,
                    UnlessNull(row.GetProperty("base")),
                    UnlessNull(row.GetProperty("value"))
                )),
        ];

        static byte[]? UnlessNull(JsonElement json) =>
            json.ValueKind == JsonValueKind.Null ? null : JsonMarshal.GetRawUtf8Value(json).ToArray();
    }
}

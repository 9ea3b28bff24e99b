using System.Text.Json;
using System.Text.Unicode;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

internal static class ItemWriter
{
    /// <summary>Writes one row.</summary>
    public static void Write(Utf8JsonWriter json, Row row, RowForm form, bool keysOnly) =>
        WriteFormatted(json, Format(row, form, keysOnly), form, keysOnly, ttlMs: null, conflicts: 0);

    /// <summary>Returns the row with its value formatted for the response.</summary>
    public static Row Format(Row row, RowForm form, bool keysOnly)
    {
        var value = keysOnly ? default : form.ValueOf(row);
        // Avoid copying the row if formatting has not changed its value.
        return value.Equals(row.Value) ? row : row with { Value = value };
    }

    /// <summary>Writes a row that <see cref="Format"/> has formatted.</summary>
    /// <param name="ttlMs">The remaining time to live; null for a row that does not expire.</param>
    /// <param name="conflicts">The number of other concurrent versions.</param>
    public static void WriteFormatted(
        Utf8JsonWriter json,
        Row row,
        RowForm form,
        bool keysOnly,
        long? ttlMs,
        int conflicts
    )
    {
        json.WriteStartObject();
        ExactJson.WriteKey(json, row.Key.Span);
        if (!keysOnly)
        {
            WriteValue(json, row.Value.Span, form.IsJson);
            json.WriteString("contentType"u8, row.ContentType);
        }

        json.WriteNumber("revision"u8, row.Revision);
        json.WriteNumber("created"u8, row.Created);
        json.WriteNumber("version"u8, row.Version);
        if (row.Lease > 0)
        {
            ExactJson.WriteId(json, "lease", row.Lease);
            // A row on a lease expires with it. LeaseTimes has the leases' remaining milliseconds, if they are known.
            ttlMs ??= form.LeaseTimes is { } times && times.TryGetValue(row.Lease, out var known) ? known : null;
        }

        if (ttlMs is { } left)
        {
            json.WriteNumber("ttlMs"u8, left);
        }

        if (conflicts > 0)
        {
            json.WriteNumber("conflicts"u8, conflicts);
        }

        json.WriteEndObject();
    }

    /// <summary>Writes a folder of a <see cref="KeyLevel"/>. It has the numbers of a row, all 0.</summary>
    public static void WriteFolder(Utf8JsonWriter json, ReadOnlySpan<byte> key)
    {
        json.WriteStartObject();
        ExactJson.WriteKey(json, key);
        json.WriteBoolean("folder"u8, value: true);
        json.WriteNumber("revision"u8, 0);
        json.WriteNumber("created"u8, 0);
        json.WriteNumber("version"u8, 0);
        json.WriteEndObject();
    }

    /// <summary>
    /// JSON and text are written as they are. Other bytes are written as base64, in the member <c>value64</c>.
    /// </summary>
    public static void WriteValue(Utf8JsonWriter json, ReadOnlySpan<byte> value, bool isJson)
    {
        if (isJson)
        {
            json.WritePropertyName("value"u8);
            json.WriteRawValue(value, skipInputValidation: true);
        }
        else if (Utf8.IsValid(value))
        {
            ExactJson.WriteText(json, value);
        }
        else
        {
            json.WriteBase64String("value64"u8, value);
        }
    }
}

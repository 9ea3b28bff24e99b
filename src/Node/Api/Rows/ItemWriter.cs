using System.Text.Json;
using System.Text.Unicode;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>Writes a row as an item of a list.</summary>
internal static class ItemWriter
{
    /// <summary>Writes one row.</summary>
    /// <param name="json">Where to.</param>
    /// <param name="row">The row.</param>
    /// <param name="form">How its value is shown.</param>
    /// <param name="keysOnly">Without its value.</param>
    public static void Write(Utf8JsonWriter json, Row row, RowForm form, bool keysOnly) =>
        WriteShown(json, Show(row, form, keysOnly), form, keysOnly, ttlMs: null, conflicts: 0);

    /// <summary>A row with the value that its item has.</summary>
    public static Row Show(Row row, RowForm form, bool keysOnly)
    {
        var value = keysOnly ? default : form.ValueOf(row);
        return value.Equals(row.Value) ? row : row with { Value = value };
    }

    /// <summary>Writes what <see cref="Show"/> made of a row.</summary>
    /// <param name="json">Where to.</param>
    /// <param name="row">The row.</param>
    /// <param name="form">How its value is shown.</param>
    /// <param name="keysOnly">Without its value.</param>
    /// <param name="ttlMs">The time that is left; null for a row that stays.</param>
    /// <param name="conflicts">How many other versions are open.</param>
    public static void WriteShown(Utf8JsonWriter json, Row row, RowForm form, bool keysOnly, long? ttlMs, int conflicts)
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

    /// <summary>JSON and text stay what they are; other bytes go as base64, under a name that says so.</summary>
    private static void WriteValue(Utf8JsonWriter json, ReadOnlySpan<byte> value, bool isJson)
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

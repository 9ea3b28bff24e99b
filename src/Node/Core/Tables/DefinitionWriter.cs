using System.Text.Json;
using RaftCluster.StateMachine.Versions.Merging;

namespace RaftCluster.Node.Core.Tables;

/// <summary>
/// Writes table definitions as JSON that <see cref="DefinitionReader"/> can read, in the forms for callers, for other
/// sites and for storage.
/// </summary>
internal static class DefinitionWriter
{
    private enum Form
    {
        /// <summary>For a response.</summary>
        ForCaller,

        /// <summary>For other sites. It adds the details of the homes.</summary>
        ForSites,

        /// <summary>For storage. It also adds the sharing's metadata, and the columns' values in older rows.</summary>
        Stored,
    }

    public static void Write(Utf8JsonWriter json, TableDefinition definition) =>
        Write(json, definition, Form.ForCaller);

    public static byte[] ForCaller(TableDefinition definition) => TextOf(definition, Form.ForCaller);

    public static byte[] ForSites(TableDefinition definition) => TextOf(definition, Form.ForSites);

    /// <summary>The form that is stored in <c>$tables</c>. The same definition always gives the same bytes.</summary>
    public static byte[] Stored(TableDefinition definition) => TextOf(definition, Form.Stored);

    public static void WriteStored(Utf8JsonWriter json, Column column) => Write(json, column, Form.Stored);

    private static byte[] TextOf(TableDefinition definition, Form form) =>
        JsonText.Write(json =>
        {
            json.WriteStartObject();
            Write(json, definition, form);
            json.WriteEndObject();
        });

    private static void Write(Utf8JsonWriter json, TableDefinition definition, Form form)
    {
        // A free table has no columns: its rows are any JSON objects.
        if (!definition.IsFree)
        {
            Write(json, "columns", definition.Columns, form);
        }

        if (form == Form.Stored && !definition.ChangedDefaults.IsEmpty)
        {
            Write(json, StoredDefinition.Changed, definition.ChangedDefaults, form);
        }

        if (form == Form.Stored && !definition.FormerColumns.IsEmpty)
        {
            Write(json, definition.FormerColumns);
        }

        json.WriteString("key", definition.Key == TableKey.Revision ? "revision" : "given");
        if (definition.MaxRows is { } rows)
        {
            json.WriteNumber("maxRows", rows);
        }

        if (definition.MaxBytes is { } bytes)
        {
            json.WriteNumber("maxBytes", bytes);
        }

        SitesDefinition.Write(json, definition, stored: form == Form.Stored);
        LeaderlessDefinition.Write(json, definition);
        HomeDefinition.Write(json, definition, withDetails: form is Form.ForSites or Form.Stored);
        if (definition.IsEnsured && form != Form.ForSites)
        {
            json.WriteBoolean(StoredDefinition.Ensured, true);
        }
    }

    public static void Write(Utf8JsonWriter json, IEnumerable<FormerColumn> columns)
    {
        json.WriteStartArray(StoredDefinition.Former);
        foreach (var column in columns)
        {
            json.WriteStartObject();
            json.WriteString("name", column.Name);
            json.WriteNumber("values", (byte)column.Values);
            json.WriteBoolean("omitted", column.IsOmitted);
            if (column.NullsUpTo is { } revision)
            {
                json.WriteNumber("nullsUpTo", revision);
            }

            json.WriteEndObject();
        }

        json.WriteEndArray();
    }

    private static void Write(Utf8JsonWriter json, string name, IEnumerable<Column> columns, Form form)
    {
        json.WriteStartArray(name);
        foreach (var column in columns)
        {
            Write(json, column, form);
        }

        json.WriteEndArray();
    }

    private static void Write(Utf8JsonWriter json, Column column, Form form)
    {
        json.WriteStartObject();
        json.WriteString("name", column.Name);
        json.WriteString("type", column.Type.Name);
        if (column.Type.Format is { } format)
        {
            json.WriteString("format", format.Name);
        }

        json.WriteBoolean("nullable", column.Nullable);
        if (column.Merge != ColumnRule.Newest)
        {
            json.WriteString("merge", column.Merge.Name());
        }

        switch (column.Default)
        {
            case ColumnDefault.Now:
                json.WriteString("default", "now");
                break;
            case ColumnDefault.Uuid:
                json.WriteString("default", "uuid");
                break;
            case ColumnDefault.Constant constant:
                json.WritePropertyName("default");
                Write(json, constant, form);
                break;
        }

        if (form == Form.Stored && column.ValueInOlderRows is { } earlier)
        {
            json.WritePropertyName(StoredDefinition.Earlier);
            json.WriteRawValue(earlier, skipInputValidation: true);
        }

        json.WriteEndObject();
    }

    /// <summary>
    /// Writes a constant default, wrapped in an object if it would otherwise be read as something else.
    /// </summary>
    private static void Write(Utf8JsonWriter json, ColumnDefault.Constant constant, Form form)
    {
        using var value = JsonDocument.Parse(constant.Json, StrictJson.Options);

        // For example, the constant "now" would be read back as the generated time.
        var readsBackUnchanged =
            DefinitionReader.ReadDefault(value.RootElement) is ColumnDefault.Constant read
            && read.Json.AsSpan().SequenceEqual(constant.Json);

        // Some words, such as "newid", are rejected as a bare default because they are probably a mistake. A
        // definition that a caller has read must be accepted for a new table too, so they are wrapped for callers.
        var isRejected =
            form == Form.ForCaller
            && value.RootElement.ValueKind == JsonValueKind.String
            && DefaultMistakes.IsRejected(value.RootElement.GetString()!);
        if (readsBackUnchanged && !isRejected)
        {
            value.RootElement.WriteTo(json);
            return;
        }

        json.WriteStartObject();
        json.WritePropertyName("constant");
        value.RootElement.WriteTo(json);
        json.WriteEndObject();
    }
}

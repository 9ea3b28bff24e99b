using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>
/// Turns rows into objects and back, for tables, feeds, workers, conflicts and replicas. Each write is read back before
/// it is sent: it gives the caller's value, or the mapper throws.
/// </summary>
internal sealed class RowMapper<T>
{
    private readonly JsonTypeInfo<T> _type;

    internal RowMapper(JsonTypeInfo<T> type)
    {
        ArgumentNullException.ThrowIfNull(type);
        _type = TypedJson.WithFields(type);
    }

    internal JsonShape Shape => new(_type);

    /// <summary>Reads a row. An exception names the key, if there is one.</summary>
    /// <exception cref="NotSupportedException">The type can't read the stored value of a property.</exception>
    internal T Read(ReadOnlySpan<byte> json, string? key)
    {
        try
        {
            var value = TypedJson.Read(json, _type) ?? throw new JsonException("The value is JSON null.");
            Spelling.Check(json, _type);
            if (DroppedFields.MayLeaveUnread(_type))
            {
                RejectUnread(JsonNode.Parse(json), TypedJson.Node(value, _type));
            }

            return (T)value;
        }
        catch (JsonException error) when (key is not null)
        {
            throw new JsonException(WithKey(error), error.Path, error.LineNumber, error.BytePositionInLine, error);
        }
        catch (NotSupportedException error) when (key is not null)
        {
            throw new NotSupportedException(WithKey(error), error);
        }

        string WithKey(Exception error) => $"{error.Message} The row's key is '{key}'.";
    }

    internal Row<T> Read(Row row) =>
        new(row.Key, Read(row.Value.Span, row.Key), row.Revision, row.Version, row.Created)
        {
            Lease = row.Lease,
            TimeLeft = row.TimeLeft,
            Context = row.Context,
            Conflicts = row.Conflicts,
        };

    /// <summary>Reads a row in order to change it.</summary>
    /// <exception cref="NotSupportedException">The type can't read the stored value of a property.</exception>
    internal RowBase<T> ReadBase(ReadOnlySpan<byte> json, string key)
    {
        // The change may modify the value in place, so serialize it first.
        var value = Read(json, key);
        var (stored, before) = (JsonNode.Parse(json)!.AsObject(), Columns(value));
        RejectUnread(stored, before);
        return new(value, stored, before);
    }

    /// <summary>A value as the caller's serializer writes it.</summary>
    internal JsonObject Columns(T value) =>
        TypedJson.Node(value, _type) as JsonObject ?? throw new JsonException("A row must be a JSON object.");

    /// <summary>The changes of a patch, as the body of its request.</summary>
    internal byte[] Patch(Action<PatchBuilder<T>> changes) =>
        new PatchBuilder<T>(TypedJson.Explicit(_type)).Build(changes);

    /// <summary>
    /// A whole row. It has false, 0 and required properties even if the serializer omits them. An omitted null, id or
    /// time asks for the column's default, unless it overrides the property's initializer.
    /// </summary>
    /// <exception cref="NotSupportedException">A read would fail, or give another value.</exception>
    internal RowDraft Write(T value)
    {
        var type = TypedJson.ForPuts(_type);
        var json = JsonSerializer.SerializeToUtf8Bytes(value, type);
        if (ReadBack.FindFault(value, json, json, type) is not { } fault)
        {
            return new(json, IsOptionalInNewRow);
        }

        var row = JsonNode.Parse(json) as JsonObject ?? throw fault;
        var completed = TypedJson.Bytes(Complete(row, TypedJson.Columns(value!, _type, before: []), before: []));
        ReadBack.Check(value, json, completed, type);
        return new(completed, IsOptionalInNewRow);
    }

    /// <summary>
    /// A stored row with the caller's changes. It may have fields that the type lacks, or lack some that it has. So
    /// <see cref="RowOverlay"/> applies only the change, and <see cref="AbsentFields"/> adds the fields without which
    /// the row would not be read back as the caller's value.
    /// </summary>
    /// <param name="read">The row before the change.</param>
    /// <param name="changed">The new value.</param>
    /// <param name="after">Its <see cref="Columns"/>. A lazy sequence may give its elements only once.</param>
    /// <exception cref="InvalidOperationException">The change would erase a field that the type lacks.</exception>
    /// <exception cref="NotSupportedException">A read would fail, or give another value.</exception>
    internal RowDraft Merge(RowBase<T> read, T changed, JsonObject after)
    {
        // Unlike "after", "wanted" also has the nulls and defaults that the serializer omits.
        var (stored, before) = (read.Stored, read.Before);
        var wanted = TypedJson.Columns(changed!, _type, before);
        var shape = Shape.Case(wanted);
        var row = RowOverlay.Apply(stored, before, after, Shape, ThrowErased);
        var columns = wanted
            .Select(static one => one.Key)
            .Where(name => shape.Property(wanted, name) is not null)
            .ToList();
        var optional = columns.FindAll(name =>
            shape.NameIn(stored, name) is null && JsonNode.DeepEquals(before[name], after[name])
        );

        // The node would fill a column with its default if the change has made the serializer omit it.
        foreach (var name in columns.Except(optional).Where(name => shape.NameIn(row, name) is null).ToList())
        {
            var storedName = shape.NameIn(stored, name);
            row[storedName ?? name] = wanted[name]?.DeepClone();
            if (storedName is not null && wanted[name] is null)
            {
                optional.Add(storedName);
            }
        }

        // Add as few absent fields as possible, or else all that may be needed.
        var json = TypedJson.Bytes(
            AbsentFields.Keep(row, new(stored, before, after), wanted, ReadLeniently, Shape)
                ?? Complete(row, wanted, before)
        );
        ReadBack.Check(changed, TypedJson.Bytes(after), json, _type);
        return new(json, (_, column) => optional.Contains(column));

        JsonObject ReadLeniently(JsonObject part) =>
            TypedJson.Columns(TypedJson.Read(TypedJson.Bytes(part), TypedJson.Lenient(_type))!, _type, before);
    }

    /// <summary>Whether the type may have a column that a row lacks.</summary>
    internal bool MayHaveMoreThan(JsonObject row) =>
        _type is { PolymorphismOptions: not null } or { Kind: JsonTypeInfoKind.Union }
        || _type.Properties.Any(property => !row.ContainsKey(property.Name));

    private static void ThrowErased(string path) =>
        throw new InvalidOperationException(
            $"The change would erase {path}, which {typeof(T).Name} does not keep, so nothing was written. Give the "
                + "type that lacks it a [JsonExtensionData] property, or make the change with a table's PatchAsync "
                + "and Set."
        );

    private void RejectUnread(JsonNode? stored, JsonNode? typed)
    {
        if (DroppedFields.FindUnread(stored, typed, Shape) is { } path)
        {
            throw ReadBack.Unreadable(typeof(T), path);
        }
    }

    private JsonObject Complete(JsonObject row, JsonObject wanted, JsonObject before)
    {
        var found = TypedJson.TryRead(row, _type, value => TypedJson.Columns(value, _type, before));
        _ = AbsentFields.Complete(row, wanted, found, Shape, byLevel: false);
        return row;
    }

    /// <summary>
    /// True for a column that the caller's serializer omits, if the row is read alike without it. A null may also go if
    /// it is not required, because it asks for the default.
    /// </summary>
    private bool IsOptionalInNewRow(JsonObject row, string column)
    {
        var rest = row.DeepClone().AsObject();
        _ = rest.Remove(column);
        return TypedJson.Rewrite(row, _type) is JsonObject whole
            && !whole.ContainsKey(column)
            && TypedJson.Rewrite(rest, _type) is JsonObject reduced
            && (row[column] is null || !reduced.ContainsKey(column));
    }
}

/// <summary>A row that was read in order to change it.</summary>
/// <param name="Value">The object, which the caller may modify.</param>
/// <param name="Stored">The stored JSON.</param>
/// <param name="Before">The object as the serializer wrote it before any change.</param>
internal sealed record RowBase<T>(T Value, JsonObject Stored, JsonObject Before);

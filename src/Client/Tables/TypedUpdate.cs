using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;

namespace RaftCluster.Client;

/// <summary>
/// One typed read-modify-write. The stored row may have fields that the type lacks, or lack some that it has, so the
/// changed object is not simply serialized. <see cref="RowOverlay"/> applies only the change to the stored JSON, and
/// <see cref="AbsentFields"/> adds the fields without which the row would not read back as the caller's value.
/// </summary>
/// <remarks>
/// Each attempt calls <see cref="Compute"/>, which sets the fields of this class, and then <see cref="PutAsync"/>. With
/// <c>mayDecline</c>, nothing is written if <c>change</c> returns null or changes nothing.
/// </remarks>
internal sealed class TypedUpdate<T>(TableClient rows, JsonTypeInfo<T> type, Func<T?, T?> change, bool mayDecline)
{
    // The columns to leave out if the table rejects them: it may lack them, or have a default in place of a null.
    private List<string> _optional = [];
    private JsonObject _row = [];

    // Whether the node may fill in a column, so that only a read tells what was stored.
    private bool _mayGetDefault;
    private T? _changed;

    internal async Task<Row<T>?> RunAsync(string key, WriteOptions? options, CancellationToken cancellation)
    {
        using var scope = CallScope.Begin();
        options ??= WriteOptions.Default;
        var written = await RowUpdate.TryAsync(
            rows.GetAsync,
            PutAsync,
            key,
            read => Compute(read, options),
            options,
            cancellation
        );
        if (written is null)
        {
            return null;
        }

        if (_mayGetDefault)
        {
            var omitted = OmittedValues.In(rows.Name, _changed!, type, MergePatch.Bytes(_row));
            await rows.WarnOfDefaultsAsync(omitted, options, cancellation);
        }

        var stored = _mayGetDefault ? await ReadBackAsync(written, options, cancellation) : null;
        written = written with { Value = stored?.Value ?? MergePatch.Bytes(_row) };
        try
        {
            return written.Typed(type);
        }
        catch (JsonException)
        {
            // The write has succeeded, even if the table has no column for a required property.
            return written.Typed(TypedJson.Lenient(type));
        }
    }

    private ReadOnlyMemory<byte>? Compute(Row? read, WriteOptions options)
    {
        // The change may modify the value in place, so serialize it first.
        var value = read is null ? default : read.As(type);
        var before = read is null ? [] : RowUpdate.Columns(value!, type);
        var changed = _changed = change(value);
        if (changed is null && mayDecline)
        {
            return null;
        }

        var json = ReadBack.Serialize(changed!, type);
        if (JsonNode.Parse(json) is not JsonObject after)
        {
            // The node rejects it.
            _optional = [];
            return read is null
                ? json
                : throw new JsonException(
                    "A row of a table must be a JSON object. To write nothing, use TryUpdateAsync."
                );
        }

        if (read is null)
        {
            return BuildNewRow(changed!, after) ? MergePatch.Bytes(_row) : json;
        }

        if (mayDecline && JsonNode.DeepEquals(before, after))
        {
            return null;
        }

        BuildChangedRow(JsonNode.Parse(read.Value.Span)!.AsObject(), before, after, changed!, options);
        return MergePatch.Bytes(_row);
    }

    private void BuildChangedRow(
        JsonObject stored,
        JsonObject before,
        JsonObject after,
        T changed,
        WriteOptions options
    )
    {
        // Unlike "after", "wanted" also has the nulls and defaults that the serializer omits.
        var shape = new JsonShape(type);
        var wanted = TypedJson.Columns(changed, type, before);
        var row = RowOverlay.Apply(stored, before, after, shape, path => OnUnknownFieldErased(path, options));
        var columns = wanted
            .Select(static one => one.Key)
            .Where(name => shape.Property(wanted, name) is not null)
            .ToList();
        _optional = columns.FindAll(name =>
            shape.NameIn(stored, name) is null && JsonNode.DeepEquals(before[name], after[name])
        );

        // The node would fill a column with its default if the change has made the serializer omit it.
        foreach (var name in columns.Except(_optional).Where(name => shape.NameIn(row, name) is null).ToList())
        {
            var storedName = shape.NameIn(stored, name);
            row[storedName ?? name] = wanted[name]?.DeepClone();
            if (storedName is not null && wanted[name] is null)
            {
                _optional.Add(storedName);
            }
        }

        // Add as few absent fields as possible, or else all that may be needed.
        var lenient = TypedJson.Lenient(type);
        _row =
            AbsentFields.Keep(row, new(stored, before, after), wanted, one => ReadAs(one, lenient, before), shape)
            ?? Complete(row, wanted, TryReadAsType(row, before));
        _mayGetDefault = stored.Any(column => !_row.ContainsKey(column.Key));
    }

    private void OnUnknownFieldErased(string path, WriteOptions options)
    {
        if (options.ProtectUnknownFields)
        {
            throw new InvalidOperationException(
                $"The update would erase {path}, which the row's type lacks. Nothing was written. "
                    + "Change the element with PatchAsync and Set."
            );
        }

        rows.Telemetry?.WarnOfErasedFields(rows.Name, typeof(T));
    }

    /// <summary>
    /// As in a put, the columns that the serializer omits get their defaults, such as a generated id. But a value that
    /// is required, or differs from the type's own initializer, was chosen by the caller, so it is stored.
    /// </summary>
    /// <returns>Whether the row has more than the serializer wrote.</returns>
    private bool BuildNewRow(T value, JsonObject serialized)
    {
        // If the type can't read its own JSON, this throws before anything is written.
        var found = TryReadAsType(serialized, []) ?? ReadAs(serialized, TypedJson.Lenient(type), []);
        _row = Complete(serialized.DeepClone().AsObject(), TypedJson.Columns(value, type, []), found);
        _optional = [.. _row.Select(static column => column.Key).Where(name => !serialized.ContainsKey(name))];
        _mayGetDefault =
            type.PolymorphismOptions is not null || type.Properties.Any(one => !serialized.ContainsKey(one.Name));
        return !JsonNode.DeepEquals(_row, serialized);
    }

    private JsonObject Complete(JsonObject row, JsonObject wanted, JsonObject? found)
    {
        _ = AbsentFields.Complete(row, wanted, found, new(type), byLevel: false);
        return row;
    }

    private JsonObject ReadAs(JsonObject row, JsonTypeInfo<T> reader, JsonObject before) =>
        TypedJson.Columns(TypedJson.Read(MergePatch.Bytes(row), reader)!, type, before);

    private JsonObject? TryReadAsType(JsonObject row, JsonObject before)
    {
        try
        {
            return ReadAs(row, type, before);
        }
        catch (JsonException)
        {
            // The type requires a field that its serializer omits.
            return null;
        }
    }

    /// <summary>Writes the row, and repeats that without each optional column that the table rejects.</summary>
    private async Task<PutResult> PutAsync(
        string key,
        ReadOnlyMemory<byte> json,
        WriteOptions? options,
        CancellationToken cancellation
    )
    {
        while (true)
        {
            try
            {
                return await rows.PutAsync(key, json, options, cancellation);
            }
            catch (RaftClusterException rejected)
                when (rejected.Problem is { Status: 400, Field: { } name } && _optional.Contains(name))
            {
                _ = _optional.Remove(name);
                _mayGetDefault |= _row[name] is null;
                _ = _row.Remove(name);
                json = MergePatch.Bytes(_row);
            }
        }
    }

    private async Task<Row?> ReadBackAsync(Row written, WriteOptions options, CancellationToken cancellation)
    {
        try
        {
            return (
                await rows.GetAsync(
                    written.Key,
                    RowUpdate.ReadBefore(options) with
                    {
                        Revision = written.Revision,
                    },
                    cancellation
                )
            ).Row;
        }
        catch (Exception failed) when (failed is RaftClusterException or OperationCanceledException)
        {
            // The write has succeeded, so the call must not fail.
            return null;
        }
    }
}

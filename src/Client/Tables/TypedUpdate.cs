using System.Text.Json;
using System.Text.Json.Nodes;

namespace RaftCluster.Client;

/// <summary>One typed read-modify-write.</summary>
/// <remarks>
/// Each attempt calls <see cref="Compute"/>, which sets the fields of this class, and then sends the draft. With
/// <c>mayDecline</c>, nothing is written if <c>change</c> returns null or changes nothing.
/// </remarks>
internal sealed class TypedUpdate<T>(TableClient rows, RowMapper<T> mapper, Func<T?, T?> change, bool mayDecline)
{
    private RowBase<T>? _read;
    private RowDraft? _draft;

    internal async Task<Row<T>?> RunAsync(string key, WriteOptions? options, CancellationToken cancellation)
    {
        using var scope = CallScope.Begin();
        options ??= WriteOptions.Default;
        var written = await RowUpdate.TryAsync(
            rows.GetAsync,
            (_, _, write, stop) => _draft!.SendAsync(json => rows.PutAsync(key, json, write, stop)),
            key,
            Compute,
            options,
            cancellation
        );
        if (written is null)
        {
            return null;
        }

        // If the node may have filled in a column, only a read tells what was stored.
        var sent = JsonNode.Parse(_draft!.Json)!.AsObject();
        var mayHaveDefault = _read?.Stored.Any(column => !sent.ContainsKey(column.Key)) ?? mapper.MayHaveMoreThan(sent);
        var stored = mayHaveDefault ? await ReadBackAsync(written, options, cancellation) : null;
        return mapper.Read(written with { Value = stored?.Value ?? _draft.Json });
    }

    private ReadOnlyMemory<byte>? Compute(Row? row)
    {
        _read = row is null ? null : mapper.ReadBase(row.Value.Span, row.Key);
        var changed = change(_read is null ? default : _read.Value);
        if (changed is null)
        {
            return mayDecline
                ? default(ReadOnlyMemory<byte>?)
                : throw new JsonException(
                    "The function returned null, which is not a row. To write nothing, use TryUpdateAsync."
                );
        }

        if (_read is null)
        {
            _draft = mapper.Write(changed);
            return _draft.Json;
        }

        var after = mapper.Columns(changed);
        if (mayDecline && JsonNode.DeepEquals(_read.Before, after))
        {
            return null;
        }

        _draft = mapper.Merge(_read, changed, after);
        return _draft.Json;
    }

    private async Task<Row?> ReadBackAsync(Row written, WriteOptions options, CancellationToken cancellation)
    {
        try
        {
            var atWrite = RowUpdate.ReadBefore(options) with { Revision = written.Revision };
            return (await rows.GetAsync(written.Key, atWrite, cancellation)).Row;
        }
        catch (Exception failed) when (failed is RaftClusterException or OperationCanceledException)
        {
            // The write has succeeded, so the call must not fail.
            return null;
        }
    }
}

using System.Text;
using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// The operation that writes a row: <c>{"op":"put","key":"a","value":"…"}</c>. Without a key, the cluster generates
/// one.
/// </summary>
internal sealed class PutInput(OperationHead head, Operation.Put parsed, JsonElement? row) : OperationInput(head)
{
    /// <inheritdoc/>
    public override Operation Parsed => parsed;

    /// <inheritdoc/>
    public override bool GeneratesKey => parsed.Key.IsEmpty;

    /// <inheritdoc/>
    public override LeaseChoice Lease => parsed.Lease;

    /// <summary>Parses the operation's members.</summary>
    public static PutInput Read(ObjectReader reader, OperationHead head)
    {
        var lease = ReadLease(reader);
        var key = reader.Key("key", head.Table);
        if (TableNames.HasObjects(head.Table))
        {
            return new(
                head,
                new Operation.Put(head.Table, key, default, SystemTables.ContentType, lease),
                reader.Required("value")
            );
        }

        var value = OpaqueValue.Read(reader, head.MaxValueLength);
        var contentType = reader.Text("contentType");
        if (contentType is not null && MediaTypes.Check(contentType) is { } error)
        {
            reader.Fail("contentType", error);
        }

        return new(head, new Operation.Put(head.Table, key, value, contentType, lease), row: null);
    }

    /// <inheritdoc/>
    public override ValidationError? Bind(Table table, DefaultsContext moment, out Operation bound)
    {
        bound = parsed;
        // A value of kv is opaque, so there is nothing to check against a definition.
        if (row is null)
        {
            bound = GeneratesKey ? parsed with { Key = NewKey(moment) } : parsed;
            return null;
        }

        var isRevision = table.Definition.Key == TableKey.Revision;
        if (isRevision && !GeneratesKey)
        {
            return new ValidationError(
                "key",
                $"can't be given: {table.Name} makes its keys itself; " + $"to change a row, patch it"
            );
        }

        if (RowInput.Read(table.Definition, row.Value, moment, out var value) is { } fault)
        {
            return fault.In("value");
        }

        bound = parsed with
        {
            Key = GeneratesKey && !isRevision ? NewKey(moment) : parsed.Key,
            Value = value,
            KeyIsRevision = isRevision,
        };
        return value.Length <= Head.MaxValueLength ? null : OpaqueValue.TooLong(Head.MaxValueLength);
    }

    /// <inheritdoc/>
    public override void WriteResult(Utf8JsonWriter json, OperationResult result, long revision, RowOutput rows)
    {
        var written = (OperationResult.Written)result;
        WriteVersion(json, revision, written.Version);
        if (GeneratesKey)
        {
            json.WriteString("key", written.Key.Span);
        }

        if (written.Lease > 0)
        {
            ExactJson.WriteId(json, "lease", written.Lease);
        }
    }

    private static byte[] NewKey(DefaultsContext moment) => Encoding.ASCII.GetBytes(moment.NewUuid());

    private static LeaseChoice ReadLease(ObjectReader reader)
    {
        var ttl = reader.Text("ttl");
        var id = reader.Lease("lease");
        if (ttl is not null && id is not null)
        {
            reader.Fail("lease", "can't be combined with ttl: use either a new lease or an existing one");
        }

        if (ttl is null)
        {
            return new LeaseChoice(id ?? 0, 0);
        }

        if (LeaseChecks.ReadRowTtl(ttl, out var milliseconds) is { } error)
        {
            reader.Fail(
                "ttl",
                error.Detail.StartsWith("ttl ", StringComparison.Ordinal) ? error.Detail[4..] : error.Detail
            );
        }

        return new LeaseChoice(0, milliseconds);
    }
}

using System.Text;
using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// The operation that writes a row: <c>{"op":"put","key":"a","value":"…"}</c>. Without a key, the cluster generates
/// one.
/// </summary>
/// <param name="parsed">The put as parsed. Its value is still empty if <paramref name="row"/> is given.</param>
/// <param name="row">
/// The row's JSON, which <see cref="Bind"/> validates and encodes; null in the table kv, whose values are bytes.
/// </param>
internal sealed class PutInput(OperationHead head, Operation.Put parsed, JsonElement? row) : OperationInput(head)
{
    public override Operation Parsed => parsed;

    public override bool GeneratesKey => parsed.Key.IsEmpty;

    public override LeaseChoice Lease => parsed.Lease;

    public static PutInput Read(ObjectReader reader, OperationHead head)
    {
        var lease = ReadLease(reader);
        var key = reader.Key("key", head.Table);
        if (TableNames.HasObjects(head.Table))
        {
            // Every table but kv has JSON rows. Bind fills in the value, because that needs the table's definition.
            return new(
                head,
                new Operation.Put(head.Table, key, Value: default, SystemTables.ContentType, lease),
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

    /// <summary>
    /// Completes the put for its table: validates the row, fills in the defaults, and generates a missing key.
    /// </summary>
    /// <returns>The error; null if the put is valid.</returns>
    public override ValidationError? Bind(Table table, DefaultsContext moment, out Operation bound)
    {
        bound = parsed;
        // A value of kv is opaque, so there is nothing to check against a definition.
        if (row is null)
        {
            bound = GeneratesKey ? parsed with { Key = NewKey(moment) } : parsed;
            return null;
        }

        // Such a table uses the revision of the write as the key. The key stays empty until the put is applied.
        var keyIsRevision = table.Definition.Key == TableKey.Revision;
        if (keyIsRevision && !GeneratesKey)
        {
            return new ValidationError(
                "key",
                $"can't be given: {table.Name} generates its own keys; to change a row, patch it"
            );
        }

        if (RowInput.Read(table.Definition, row.Value, moment, out var value) is { } fault)
        {
            return fault.In("value");
        }

        bound = parsed with
        {
            Key = GeneratesKey && !keyIsRevision ? NewKey(moment) : parsed.Key,
            Value = value,
            KeyIsRevision = keyIsRevision,
        };
        return value.Length <= Head.MaxValueLength ? null : OpaqueValue.TooLong(Head.MaxValueLength);
    }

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

        // An existing lease, a new one, or with both 0 none.
        return new LeaseChoice(Id: id ?? 0, reader.Ttl(ttl));
    }
}

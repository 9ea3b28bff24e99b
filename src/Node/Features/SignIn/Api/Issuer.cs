using System.Collections.Immutable;
using System.Text;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.SignIn;

/// <summary>
/// An issuer (an identity provider whose JWTs the cluster accepts) as it is stored in
/// <see cref="SystemTables.Issuers"/>. The row has the fetched keys, so all nodes accept the same JWTs, and a restart
/// needs no provider.
/// </summary>
/// <param name="Error">Why the last fetch failed, or which keys were skipped; null if all is well.</param>
/// <param name="Revision">The revision of its row; 0 before it is stored.</param>
internal sealed record Issuer(string Name, IssuerDefinition Definition, KeySet Keys, string? Error, long Revision = 0)
{
    /// <summary>The ids of the keys that the provider has withdrawn most recently, the newest first.</summary>
    public ImmutableArray<string> Withdrawn { get; init; } = [];

    /// <summary>Whether a restore or a recovery has disabled it, so that its JWTs are rejected.</summary>
    public bool IsDisabled { get; init; }

    public static Problem Absent(string name) => new(ProblemCode.Absent, $"there is no issuer '{name}'", "name");

    public static Issuer Read(Row row)
    {
        var json = JsonElement.Parse(row.Value.Span);
        var fetched = KeySet.Empty;
        var fault =
            IssuerDefinition.Parse(json.GetProperty("definition"), out var definition)
            ?? (json.Member("fetched") is { } keys ? KeySet.Parse(keys, out fetched) : null);
        var name = Encoding.UTF8.GetString(row.Key.Span);
        var withdrawn = ClaimPointer.Of("withdrawn").ValuesIn(json).Select(static id => id.GetString()!);
        return fault is null
            ? new(name, definition, definition.Keys ?? fetched, json.Text("error"), row.Revision)
            {
                Withdrawn = [.. withdrawn],
                IsDisabled = Enabling.IsDisabled(json),
            }
            : throw new ExpectationException($"a stored issuer is valid, but {fault.Path} {fault.Detail}");
    }

    /// <summary>The issuer after a fetch. A failed fetch leaves the known keys.</summary>
    public Issuer After(FetchedKeys fetched)
    {
        var keys = fetched.Keys ?? Keys;
        return this with
        {
            Keys = keys,
            Error = fetched.Failure ?? fetched.Keys?.Error,
            Withdrawn = [.. Keys.Ids.Concat(Withdrawn).Except(keys.Ids).Take(KeySet.MaxKeys)],
        };
    }

    public byte[] ToJson() =>
        JsonText.Write(json =>
        {
            json.WriteStartObject();
            json.WriteStartObject("definition");
            Definition.WriteMembers(json);
            json.WriteEndObject();
            // Keys that the administrator specified are already in the definition.
            if (Definition.Keys is null)
            {
                json.WritePropertyName("fetched");
                Keys.Write(json);
            }

            if (!Withdrawn.IsEmpty)
            {
                json.WriteStartArray("withdrawn");
                foreach (var id in Withdrawn)
                {
                    json.WriteStringValue(id);
                }

                json.WriteEndArray();
            }

            Enabling.WriteField(json, IsDisabled);
            if (Error is not null)
            {
                json.WriteString("error", Error);
            }

            json.WriteEndObject();
        });

    /// <summary>
    /// Encodes the transaction that stores it. If it was read from a row, the write applies only if that row is
    /// unchanged.
    /// </summary>
    public byte[] EncodePut(params Operation[] notices)
    {
        var key = Encoding.UTF8.GetBytes(Name);
        var put = new Operation.Put(SystemTables.Issuers, key, ToJson(), SystemTables.ContentType);
        var isUnchanged = Condition.OnNumber(
            SystemTables.Issuers,
            key,
            ConditionSubject.Revision,
            Comparison.Equal,
            Revision
        );
        var transaction = new Transaction(
            Requires: [],
            If: Revision == 0 ? [] : [isUnchanged],
            Then: [put, .. notices],
            Else: []
        );
        return EntryCodec.EncodeTransaction(transaction);
    }
}

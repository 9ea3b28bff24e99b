using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using RaftCluster.Node.Api;
using RaftCluster.Node.Features.Backups;
using RaftCluster.Node.Features.SignIn;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// A restored token, role or issuer. Any later version that differs disables it, without a look at which one gives
/// more. Only the routine changes of an issuer don't: those of its denied subjects and of its fetched keys.
/// </summary>
/// <remarks>
/// Later denials, withdrawn keys and lower limits also go into the row, so that enabling it does not undo them.
/// </remarks>
/// <param name="kind">One of <see cref="Enabling.Kinds"/>.</param>
internal sealed class RestoredCredential(string kind, Row row)
{
    private readonly HashSet<string> _denied = [];
    private readonly HashSet<string> _withdrawnKeys = [];
    private CallerLimits _limits = CallerLimits.None;
    private string? _reason;

    public string Kind => kind;

    public Row Row => row;

    public string Table { get; } = Enabling.TableOf(kind);

    public string Name { get; } = Encoding.UTF8.GetString(row.Key.Span);

    /// <summary>Why it is disabled, in words that follow "was"; null if it is not.</summary>
    public string? Reason =>
        _reason ?? (Enabling.IsDisabled(JsonElement.Parse(row.Value.Span)) ? "disabled by an earlier restore" : null);

    /// <summary>How many more subjects it denies than it did.</summary>
    public int NewDenials => _denied.Count;

    public bool HasExpired(DateTimeOffset now) =>
        Table == SystemTables.Tokens && TokenRow.Read(row.Value).Expires <= now;

    /// <summary>Takes note of a later version, or of a deletion.</summary>
    /// <param name="where">The end of the reason.</param>
    public void Compare(SystemChange later, string where)
    {
        var isSameRow = later.Value is not null && later.Created == row.Created;
        var hasRoom = true;
        if (later.Value is not null && Table == SystemTables.Issuers)
        {
            hasRoom = TryRestrictLike(Issuer.Read(row with { Value = later.Value }));
        }
        else if (isSameRow && Table == SystemTables.Tokens)
        {
            _limits = Lower(_limits, TokenRow.Read(later.Value).Limits);
        }

        if (_reason is null && !(isSameRow && hasRoom && !later.FollowsUnknown && HasSameRights(later.Value!)))
        {
            _reason = $"{(isSameRow ? "changed" : "deleted")} {where}";
        }
    }

    /// <summary>Its new row; null if the restored one stays.</summary>
    public byte[]? Amend()
    {
        if (_reason is null && _denied.Count == 0 && _withdrawnKeys.Count == 0)
        {
            return null;
        }

        if (Table == SystemTables.Roles)
        {
            return (RoleRow.Read(row.Value) with { IsDisabled = true }).ToJson();
        }

        if (Table == SystemTables.Tokens)
        {
            var token = TokenRow.Read(row.Value);
            return (token with { IsDisabled = true, Limits = Lower(token.Limits, _limits) }).ToJson();
        }

        var issuer = Issuer.Read(row);
        var json = JsonNode.Parse(issuer.Definition.Json.GetRawText())!;
        if (_denied.Count > 0)
        {
            var all = issuer.Definition.Deny.Concat(_denied).Order(StringComparer.Ordinal);
            json["deny"] = new JsonArray(all.Select(subject => (JsonNode?)subject).ToArray());
        }

        var keys = issuer.Keys.Keys.RemoveAll(key => _withdrawnKeys.Contains(key.Json.GetRawText()));
        var amended = issuer with
        {
            Definition = issuer.Definition with { Json = JsonElement.Parse(json.ToJsonString()) },
            Keys = new KeySet(keys, Error: null),
            IsDisabled = Reason is not null,
        };
        return amended.ToJson();
    }

    private static CallerLimits Lower(CallerLimits one, CallerLimits other)
    {
        return new(Of(Limit.Requests), Of(Limit.WriteBytes), Of(Limit.ReadBytes), Of(Limit.Open));

        long? Of(Limit limit) => other[limit] < one[limit] ? other[limit] : one[limit] ?? other[limit];
    }

    /// <returns>False if the issuer would deny more subjects than it may.</returns>
    private bool TryRestrictLike(Issuer later)
    {
        var own = Issuer.Read(row);
        if (own.Definition.FetchesLike(later.Definition))
        {
            _withdrawnKeys.UnionWith(KeysOf(own).Except(KeysOf(later)));
        }

        var denied = later.Definition.Deny.Except(own.Definition.Deny).Except(_denied).ToList();
        var room = IssuerDefinition.MaxDenied - own.Definition.Deny.Count - _denied.Count;
        _denied.UnionWith(denied.Take(room));
        return denied.Count <= room;

        static IEnumerable<string> KeysOf(Issuer issuer) => issuer.Keys.Keys.Select(key => key.Json.GetRawText());
    }

    private bool HasSameRights(byte[] later)
    {
        return JsonNode.DeepEquals(RightsIn(row.Value.Span), RightsIn(later));

        JsonObject RightsIn(ReadOnlySpan<byte> version)
        {
            var json = JsonNode.Parse(version)!.AsObject();
            if (Table == SystemTables.Issuers)
            {
                json.Remove("fetched");
                json.Remove("withdrawn");
                json.Remove("error");
                json["definition"]!.AsObject().Remove("deny");
            }

            return json;
        }
    }
}

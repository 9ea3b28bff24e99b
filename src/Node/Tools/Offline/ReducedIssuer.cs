using System.Text.Json;
using System.Text.Json.Nodes;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;
using RaftCluster.Node.Features.SignIn;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Tools.Offline;

/// <summary>
/// Computes what two versions of an issuer both allow, for <see cref="RestoredAccess"/>. Where no definition can
/// express that, it allows less.
/// </summary>
internal static class ReducedIssuer
{
    private static readonly string[] _keyMembers = ["kty", "kid", "alg", "n", "e", "crv", "x", "y"];

    /// <summary>
    /// What a change leaves of a restored issuer. It withdraws only keys that the version before it had.
    /// </summary>
    public static Reduction Of(byte[] restored, byte[] before, byte[] changed)
    {
        var (issuer, earlierIssuer, laterIssuer) = (Read(restored), Read(before), Read(changed));
        var own = issuer.Definition;
        var withdrawn = earlierIssuer.Keys.Keys.Select(TextOf).Except(laterIssuer.Keys.Keys.Select(TextOf)).ToHashSet();
        var keys = new KeySet(issuer.Keys.Keys.RemoveAll(key => withdrawn.Contains(TextOf(key))), Error: null);

        // A change of only the keys, as when a leader has fetched others, leaves the rest of the definition.
        var later = JsonNode.DeepEquals(WithoutKeys(earlierIssuer), WithoutKeys(laterIssuer))
            ? own
            : laterIssuer.Definition;
        string[] audiences = [.. AudiencesOf(own).Intersect(AudiencesOf(later))];
        if (!TrustsSameSource(own, later) || audiences is [] || (own.Keys is not null && keys.Keys.IsEmpty))
        {
            return Reduction.Removal("it was defined anew, for other keys or other JWTs");
        }

        var json = JsonNode.Parse(own.Json.GetRawText())!.AsObject();
        var laterRules = RulesOf(later);
        var rules = new JsonArray(RulesOf(own).SelectMany(rule => WhatIsLeftOf(rule, laterRules)).ToArray());
        List<string> reasons = [];
        Set(
            later.Deny.Any(subject => !own.Deny.Contains(subject)),
            "deny",
            ListOf(own.Deny.Union(later.Deny).Order(StringComparer.Ordinal)),
            "it denies more subjects"
        );
        Set(
            !own.Rules.IsEmpty && !JsonNode.DeepEquals(rules, json["rules"]),
            "rules",
            rules,
            "its rules give fewer rights"
        );
        Set(
            own.TokenType is null && later.TokenType is not null,
            "tokenType",
            later.TokenType,
            "it accepts only one type of JWT"
        );
        Set(audiences[0] != own.Audience, "audience", audiences[0], "it accepts fewer audiences");
        Set(
            audiences.Length < AudiencesOf(own).Count(),
            "otherAudiences",
            ListOf(audiences[1..]),
            "it accepts fewer audiences"
        );
        if (keys.Keys.Length < issuer.Keys.Keys.Length)
        {
            reasons.Add("it has fewer keys");
            if (own.Keys is not null)
            {
                json["keys"] = JsonNode.Parse(JsonText.Write(keys.Write));
            }
        }

        if (ReducedLimits.Apply(json, own, later))
        {
            reasons.Add("it has lower limits");
        }

        // Together, the two versions may exceed a limit, such as that of denied subjects.
        return IssuerDefinition.Parse(JsonElement.Parse(json.ToJsonString()), out var left) is { } error
            ? Reduction.Removal($"it can't be combined with its later version: {error.Path} {error.Detail}")
            : new Reduction((issuer with { Definition = left, Keys = keys }).ToJson(), reasons);

        void Set(bool isReduced, string name, JsonNode? value, string reason)
        {
            if (isReduced)
            {
                json[name] = value;
                reasons.Add(reason);
            }
        }
    }

    private static JsonObject WithoutKeys(Issuer issuer)
    {
        var json = JsonNode.Parse(issuer.Definition.Json.GetRawText())!.AsObject();
        json["keys"] = issuer.Definition.Keys is not null;
        return json;
    }

    private static Issuer Read(byte[] value) =>
        Issuer.Read(new Row(Key: default, value, SystemTables.ContentType, Revision: 0, Created: 0, Version: 0));

    /// <summary>Whether the later definition still takes the same kind of JWT, with keys from the same place.</summary>
    private static bool TrustsSameSource(IssuerDefinition own, IssuerDefinition later) =>
        (own.Iss, own.KeysUrl, own.Keys is null) == (later.Iss, later.KeysUrl, later.Keys is null)
        && (own.Json.Text("audienceClaim") ?? "aud") == (later.Json.Text("audienceClaim") ?? "aud")
        && (own.TokenType ?? later.TokenType) == (later.TokenType ?? own.TokenType)
        && (own.Ca is null ? later.Ca is null : later.Ca?.Contains(own.Ca.Trim(), StringComparison.Ordinal) == true);

    private static IEnumerable<string> AudiencesOf(IssuerDefinition issuer) =>
        issuer.OtherAudiences.Prepend(issuer.Audience).Distinct();

    private static string TextOf(SigningKey key) => string.Join(' ', _keyMembers.Select(name => key.Json.Text(name)));

    private static JsonArray ListOf(IEnumerable<string> texts) => new(texts.Select(text => (JsonNode?)text).ToArray());

    public static List<(IssuerRule Rule, JsonElement Json)> RulesOf(IssuerDefinition issuer) =>
        issuer.Rules.IsEmpty ? [] : [.. issuer.Rules.Zip(issuer.Json.GetProperty("rules").EnumerateArray())];

    private static IEnumerable<JsonNode> WhatIsLeftOf(
        (IssuerRule Rule, JsonElement Json) own,
        List<(IssuerRule Rule, JsonElement Json)> laterRules
    )
    {
        var whole = JsonNode.Parse(own.Json.GetRawText())!;
        var parts = laterRules.Select(later => Common(own, later)).OfType<JsonNode>().ToList();
        return parts.Exists(part => JsonNode.DeepEquals(part, whole))
            ? [whole]
            : parts.DistinctBy(part => part.ToJsonString());
    }

    /// <summary>A rule that gives what both give; null if neither one's conditions include the other's.</summary>
    private static JsonObject? Common(
        (IssuerRule Rule, JsonElement Json) first,
        (IssuerRule Rule, JsonElement Json) second
    )
    {
        var (own, later) = (first.Rule, second.Rule);
        var right = (Right)Math.Min((byte)own.Right, (byte)later.Right);
        string[] ownScopes = [.. own.On.Select(scope => scope.Text)];
        var scopes = Reduction.CommonScopes(ownScopes, [.. later.On.Select(scope => scope.Text)], Covers);
        var keepsConditions = HasConditionsOf(first.Json, second.Json);
        if (
            scopes is null
            || (scopes is not [] && right < Right.Read)
            || !(keepsConditions || HasConditionsOf(second.Json, first.Json))
        )
        {
            return null;
        }

        // Only a rule that writes some rows has these settings. One for all rows allows leases, and has no quota.
        var writesSome = right == Right.Write && scopes is not [];
        var leases = writesSome && (own.On.IsEmpty || own.AllowsLeases) && (later.On.IsEmpty || later.AllowsLeases);
        var maxBytes = writesSome ? ReducedRights.Lower(own.MaxBytes, later.MaxBytes) : null;
        var encodes = scopes is []
            ? own.Encodes
            : (own.On.IsEmpty || own.Encodes) && (later.On.IsEmpty || later.Encodes);

        var rule = JsonNode.Parse(first.Json.GetRawText())!.AsObject();
        rule["role"] = Rights.Text(right);
        Set(!keepsConditions, "when", JsonNode.Parse(second.Json.Member("when")?.GetRawText() ?? "null"));
        Set(!scopes.SequenceEqual(ownScopes), "on", ListOf(scopes.Distinct()));
        Set(leases != own.AllowsLeases, "leases", leases ? true : null);
        Set(maxBytes != own.MaxBytes, "maxBytes", maxBytes);
        Set(encodes != own.Encodes, "encode", encodes ? true : null);
        return rule;

        void Set(bool differs, string name, JsonNode? value)
        {
            if (differs)
            {
                rule.Remove(name);
                if (value is not null)
                {
                    rule[name] = value;
                }
            }
        }
    }

    // A text without a slash is a whole table.
    private static bool Covers(string wide, string narrow) =>
        narrow == wide
        || narrow.StartsWith(
            wide.Contains('/', StringComparison.Ordinal) ? wide : wide + "/",
            StringComparison.Ordinal
        );

    public static bool HasConditionsOf(JsonElement rule, JsonElement other) =>
        other.Member("when") is not { ValueKind: JsonValueKind.Object } conditions
        || conditions
            .EnumerateObject()
            .All(one => rule.Member("when")?.Member(one.Name) is { } value && JsonElement.DeepEquals(value, one.Value));
}

using System.Collections.Immutable;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Features.SignIn;

/// <summary>A rule of an issuer (an identity provider): the right that a JWT with certain claims gets.</summary>
/// <param name="On">The rows that the right is limited to, such as <c>notes/{sub}/</c>; empty for all rows.</param>
internal sealed record IssuerRule(Right Right, ImmutableArray<ScopeTemplate> On, ImmutableArray<ClaimCondition> When)
{
    public const int MaxTemplates = 64;

    /// <summary>The names of the roles that a rule may give.</summary>
    public static ImmutableArray<string> Roles { get; } =
        Rights.Names.RemoveAll(name => Rights.IsForNodes(Rights.Read(name)));

    /// <summary>Whether placeholders take integers, and percent-encode the characters that separate scopes.</summary>
    public bool Encodes { get; init; }

    /// <summary>Whether it allows leases although it is limited to rows.</summary>
    public bool AllowsLeases { get; init; }

    /// <summary>The limits of each subject that it matches, which take precedence over the issuer's.</summary>
    public CallerLimits Limits { get; init; } = CallerLimits.None;

    /// <summary>The bytes of keys and values that each of its scopes may hold; null for no limit.</summary>
    public long? MaxBytes { get; init; }

    public bool Matches(JsonElement claims) => When.All(condition => condition.IsMetBy(claims));

    public static ValidationError? Parse(JsonElement json, out IssuerRule rule)
    {
        var reader = new ObjectReader(json);
        var role = reader.Text("role");
        if (role is null || !Roles.Contains(role))
        {
            var roles = $"one of {string.Join(", ", Roles)}";
            reader.Fail("role", role is null ? $"is missing: it must be {roles}" : $"must be {roles}, not '{role}'");
        }

        var right = Rights.Read(role) ?? Right.None;
        var on = reader.List<ScopeTemplate>("on", min: 1, MaxTemplates, ParseTemplate);
        if (!on.IsEmpty && right is not (Right.Read or Right.Write))
        {
            reader.Fail(
                "on",
                $"is allowed only with the roles read and write: the role {role} can't be limited to rows"
            );
        }

        var when = reader.Parse<ImmutableArray<ClaimCondition>>("when", ParseConditions, []);
        rule = new(right, on, when)
        {
            Encodes = reader.Flag("encode"),
            AllowsLeases = reader.Flag("leases"),
            Limits = CallerLimits.Read(reader),
            MaxBytes = reader.Integer("maxBytes", min: 1, long.MaxValue),
        };
        if ((rule.MaxBytes is not null || rule.AllowsLeases) && (right != Right.Write || on.IsEmpty))
        {
            reader.Fail(
                rule.AllowsLeases ? "leases" : "maxBytes",
                "is allowed only in a rule that has the role write and the field on"
            );
        }

        reader.End();
        return reader.Fault;
    }

    private static ValidationError? ParseTemplate(JsonElement json, out ScopeTemplate template)
    {
        template = null!;
        return ObjectReader.ParseText(json, out var text)
            ?? (ScopeTemplate.Read(text, out template) is { } error ? new ValidationError("", error) : null);
    }

    private static ValidationError? ParseConditions(JsonElement json, out ImmutableArray<ClaimCondition> conditions)
    {
        conditions = [];
        if (json.ValueKind != JsonValueKind.Object)
        {
            return new ValidationError(
                "",
                $"is {ColumnTypes.Describe(json)}: " + $"an object of claims and values is expected"
            );
        }

        foreach (var member in json.EnumerateObject())
        {
            var path = JsonPaths.Member("", member.Name);
            var isWord = member.Name.EndsWith(ClaimCondition.WordSuffix, StringComparison.Ordinal);
            if (
                ClaimPointer.Parse(isWord ? member.Name[..^ClaimCondition.WordSuffix.Length] : member.Name)
                is not { } claim
            )
            {
                return new ValidationError(path, $"is not a valid claim name: expected {ClaimPointer.Form}");
            }

            if (member.Value.ValueKind is JsonValueKind.Object or JsonValueKind.Array or JsonValueKind.Null)
            {
                return new ValidationError(
                    path,
                    "is not a string, a number, true or false: " + "write one rule for each value"
                );
            }

            if (isWord && (json.Text(member.Name) is not { Length: > 0 } word || word.Any(char.IsWhiteSpace)))
            {
                return new ValidationError(path, "must be a single word");
            }

            conditions = conditions.Add(new(claim, member.Value, isWord));
        }

        return null;
    }
}

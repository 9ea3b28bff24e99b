using System.Collections.Immutable;
using System.Text.Json;
using RaftCluster.Node.Core.Tables;

namespace RaftCluster.Node.Api;

/// <summary>A rule of an issuer (an identity provider): the right that a JWT with certain claims gets.</summary>
/// <param name="Right">The right.</param>
/// <param name="On">The rows that the right is limited to, such as <c>notes/{sub}/</c>; empty for all rows.</param>
/// <param name="When">The claims that the JWT must have, each with a value that it must be or contain.</param>
internal sealed record IssuerRule(
    Right Right,
    ImmutableArray<ScopeTemplate> On,
    ImmutableArray<(ClaimPointer Claim, JsonElement Value)> When
)
{
    /// <summary>The names of the roles that a rule may give.</summary>
    public static ImmutableArray<string> Roles { get; } = Rights.Names.Remove(Rights.Text(Right.Site));

    /// <summary>Whether a JWT meets all of its conditions.</summary>
    public bool Matches(JsonElement claims) =>
        When.All(condition =>
            condition.Claim.ValuesIn(claims).Any(value => JsonElement.DeepEquals(value, condition.Value))
        );

    /// <summary>Parses a rule.</summary>
    public static ValidationError? Parse(JsonElement json, out IssuerRule rule)
    {
        var reader = new ObjectReader(json);
        var role = reader.Text("role");
        if (role is null || !Roles.Contains(role))
        {
            var roles = $"one of {string.Join(", ", Roles)}";
            reader.Fail("role", role is null ? $"is missing: {roles}" : $"is {roles}, not '{role}'");
        }

        var right = Rights.Read(role) ?? Right.None;
        var on = reader.List<ScopeTemplate>("on", min: 1, JwtRights.MaxScopes, ParseTemplate);
        if (!on.IsEmpty && right is not (Right.Read or Right.Write))
        {
            reader.Fail("on", $"limits a rule to rows, and the role {role} is not about rows alone");
        }

        rule = new(right, on, reader.Parse<ImmutableArray<(ClaimPointer, JsonElement)>>("when", ParseConditions, []));
        reader.End();
        return reader.Fault;
    }

    private static ValidationError? ParseTemplate(JsonElement json, out ScopeTemplate template)
    {
        template = null!;
        return ObjectReader.ParseText(json, out var text)
            ?? (ScopeTemplate.Read(text, out template) is { } error ? new ValidationError("", error) : null);
    }

    private static ValidationError? ParseConditions(
        JsonElement json,
        out ImmutableArray<(ClaimPointer, JsonElement)> conditions
    )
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
            if (ClaimPointer.Parse(member.Name) is not { } claim)
            {
                return new ValidationError(path, $"names no claim: a claim is {ClaimPointer.Form}");
            }

            if (member.Value.ValueKind is JsonValueKind.Object or JsonValueKind.Array or JsonValueKind.Null)
            {
                return new ValidationError(
                    path,
                    "is not a string, a number, true or false: " + "write one rule for each value"
                );
            }

            conditions = conditions.Add((claim, member.Value));
        }

        return null;
    }
}

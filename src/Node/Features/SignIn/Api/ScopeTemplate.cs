using System.Collections.Immutable;
using System.Text.Json;
using RaftCluster.Node.Api;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Features.SignIn;

/// <summary>
/// A scope (the table and key prefix that a user may access) with placeholders for the claims of the user's JWT, such
/// as <c>notes/{sub}/</c>. A separator, / or #, follows each placeholder, and no value may contain one. So two
/// different values never give overlapping scopes.
/// </summary>
/// <param name="Literals">The texts before, between and after the placeholders.</param>
/// <param name="Claims">The claims of the placeholders.</param>
internal sealed record ScopeTemplate(string Text, ImmutableArray<string> Literals, ImmutableArray<ClaimPointer> Claims)
{
    private const int MaxPlaceholders = 8;
    private const int MaxQuotedLength = 100;

    /// <summary>Parses a template.</summary>
    /// <returns>An error message; null if the text is valid.</returns>
    public static string? Read(string text, out ScopeTemplate template)
    {
        template = null!;
        // "notes/{sub}/" splits into "notes/" and "sub}/". The table's name ends at the first slash.
        var parts = text.Split('{');
        if (parts.Length > 1 && !parts[0].Contains('/', StringComparison.Ordinal))
        {
            return $"'{text}' has a placeholder in its table's name: put it after the name, as in notes/{{sub}}/";
        }

        if (parts.Length - 1 > MaxPlaceholders)
        {
            return $"'{text}' has more than {MaxPlaceholders} placeholders";
        }

        // The first part must have no closing brace, and every other part exactly one.
        if (parts.Where(static (part, at) => part.AsSpan().Count('}') != (at == 0 ? 0 : 1)).Any())
        {
            return $"'{text}' has an unmatched brace";
        }

        List<string> literals = [parts[0]];
        List<ClaimPointer> claims = [];
        foreach (var part in parts.Skip(1))
        {
            var name = part[..part.IndexOf('}', StringComparison.Ordinal)];
            var rest = part[(name.Length + 1)..];
            if (ClaimPointer.Parse(name) is not { } claim)
            {
                return $"'{text}' has the invalid placeholder {{{name}}}: a claim is {ClaimPointer.Form}";
            }

            if (rest is not ['/' or '#', ..])
            {
                return $"'{text}' needs / or # right after {{{name}}}, or the value 'ada' would also cover 'adam'";
            }

            claims.Add(claim);
            literals.Add(rest);
        }

        template = new(text, [.. literals], [.. claims]);
        // Without its placeholders, the template must be a valid scope. Scope.Read returns the error, or null.
        return text.EndsWith('*')
            ? $"'{text}' ends in *, which is not a wildcard: '{text.TrimEnd('*')}' already covers every key with that "
                + "prefix"
            : Scope.Read(string.Concat(literals), out _);
    }

    /// <summary>The scopes for a JWT: one for each combination of its claims' usable values.</summary>
    /// <param name="ignored">Gets a note for each value that gives no scope.</param>
    /// <param name="encodes">Whether integers count, and separators in a value are percent-encoded.</param>
    public List<Scope> Expand(JsonElement claims, int max, ICollection<string> ignored, bool encodes = false)
    {
        List<string> texts = [Literals[0]];
        foreach (var (claim, literal) in Claims.Zip(Literals.Skip(1)))
        {
            var values = UsableValues(claim, claims, ignored, encodes);
            texts = [.. texts.SelectMany(head => values.Select(value => head + value + literal)).Take(max)];
        }

        List<Scope> scopes = [];
        foreach (var text in texts)
        {
            if (Scope.Read(text, out var scope) is null)
            {
                scopes.Add(scope);
            }
            else
            {
                ignored.Add(
                    $"{Text}: a claim's value makes it longer than the {FieldLimits.MaximumKeyLength} bytes allowed "
                        + "for a key"
                );
            }
        }

        return scopes;
    }

    private List<string> UsableValues(ClaimPointer claim, JsonElement claims, ICollection<string> ignored, bool encodes)
    {
        var values = claim.ValuesIn(claims).ToList();
        if (values.Count == 0)
        {
            ignored.Add($"{Text}: {claim.Text} is missing or empty");
        }

        List<string> usable = [];
        foreach (var value in values)
        {
            var text = TextOf(value, encodes);
            if (ErrorOf(text, encodes) is { } error)
            {
                var quoted = value.GetRawText().EnumerateRunes().Take(MaxQuotedLength);
                ignored.Add($"{Text}: the value {string.Concat(quoted)} of {claim.Text} {error}");
            }
            else
            {
                usable.Add(text!);
            }
        }

        return [.. usable.Distinct()];
    }

    private static string? TextOf(JsonElement value, bool encodes) =>
        value.ValueKind switch
        {
            // The percent sign is encoded too, or "a/b" and "a%2Fb" would share their rows.
            JsonValueKind.String when encodes => value
                .GetString()!
                .Replace("%", "%25", StringComparison.Ordinal)
                .Replace("/", "%2F", StringComparison.Ordinal)
                .Replace("#", "%23", StringComparison.Ordinal),
            JsonValueKind.String => value.GetString(),
            JsonValueKind.Number when encodes && !value.GetRawText().AsSpan().ContainsAny(".eE") => value.GetRawText(),
            _ => null,
        };

    private static string? ErrorOf(string? text, bool encodes) =>
        text switch
        {
            null => encodes ? "is not a string or an integer" : "is not a string; an integer needs encode in the rule",
            "" => "is empty",
            _ when text.Any(char.IsControl) => "has a control character",
            _ when text.AsSpan().ContainsAny('/', '#') => "has / or #, which needs encode in the rule",
            _ => null,
        };
}

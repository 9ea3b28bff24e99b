using System.Text.Json;

namespace RaftCluster.Node.Features.SignIn;

/// <summary>
/// A condition on one claim of a JWT. An identity provider's rule gives its rights only to JWTs that meet all
/// conditions in its <c>when</c>. For example, <c>"groups":"staff"</c> requires that the claim <c>groups</c> is or
/// contains "staff", and <c>"scope~word":"write"</c> that "write" is one of the words in <c>scope</c>.
/// </summary>
/// <param name="Value">What the claim must be or contain.</param>
/// <param name="IsWord">Whether the value is one word of a string with spaces, as in <c>scope</c>.</param>
internal sealed record ClaimCondition(ClaimPointer Claim, JsonElement Value, bool IsWord)
{
    /// <summary>
    /// Marks a condition on a word. No valid JSON Pointer ends like this. It is a suffix rather than a new member of
    /// the rule, because a client that reads and rewrites a definition would drop an unknown member, and so
    /// widen the rule.
    /// </summary>
    public const string WordSuffix = "~word";

    public bool IsMetBy(JsonElement claims) =>
        Claim
            .ValuesIn(claims)
            .Any(value =>
                IsWord
                    ? value.ValueKind == JsonValueKind.String
                        && value.GetString()!.Split(' ').Contains(Value.GetString())
                    : JsonElement.DeepEquals(value, Value)
            );
}

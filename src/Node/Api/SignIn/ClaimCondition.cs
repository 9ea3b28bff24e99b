using System.Text.Json;

namespace RaftCluster.Node.Api;

/// <summary>One member of a rule's <c>when</c>.</summary>
/// <param name="Value">What the claim must be or contain.</param>
/// <param name="IsWord">Whether the value is one word of a string with spaces, as in <c>scope</c>.</param>
internal sealed record ClaimCondition(ClaimPointer Claim, JsonElement Value, bool IsWord)
{
    /// <summary>
    /// Marks a condition on a word. No JSON Pointer ends so. Unlike a new member of the rule, it survives a client that
    /// reads and writes a definition without knowing it, which would otherwise widen the rule.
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

using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using RaftCluster.StateMachine;

namespace RaftCluster.Tests.StateMachine;

/// <content>Whether conditions hold.</content>
internal sealed partial class ModelTransaction
{
    private bool IsTrue(Condition condition)
    {
        if (condition.End is { } end)
        {
            var rows = Scan(condition.Table, condition.Key, end);
            return rows.Count == 0
                ? IsTrue(condition with { End = null })
                : rows.TrueForAll(one => IsTrue(condition with { Key = one.Key, End = null }));
        }

        var row = Find(condition.Table, condition.Key);
        switch (condition.Subject)
        {
            case ConditionSubject.Revision:
                return Holds((row?.Revision ?? 0).CompareTo(condition.Number), condition.Comparison);
            case ConditionSubject.Version:
                return Holds((row?.Version ?? 0).CompareTo(condition.Number), condition.Comparison);
            case ConditionSubject.Created:
                return Holds((row?.Created ?? 0).CompareTo(condition.Number), condition.Comparison);
            case ConditionSubject.Lease:
                return Holds((row?.Lease ?? 0).CompareTo(condition.Number), condition.Comparison);
            case ConditionSubject.Exists:
                return Holds((row is null ? 0L : 1).CompareTo(condition.Number), condition.Comparison);
            case ConditionSubject.Value:
                return row is null
                    ? condition.Comparison == Comparison.NotEqual
                    : Holds(string.CompareOrdinal(Hex(row.Value), Hex(condition.Operand)), condition.Comparison);
            case ConditionSubject.Amount:
                return Amount(condition, row);
            case ConditionSubject.RevisionIn:
                var revisions = Enumerable
                    .Range(0, condition.Operand.Length / 8)
                    .Select(i => BitConverter.ToInt64(condition.Operand.Span[(8 * i)..]));
                return (row is not null && revisions.Contains(row.Revision))
                    == (condition.Comparison == Comparison.Equal);
            default:
                return Column(condition, row);
        }
    }

    private static bool Amount(Condition condition, Row? row)
    {
        try
        {
            var found = Number(row is null ? "0" : Encoding.Latin1.GetString(row.Value.Span));
            return Holds(
                found.CompareTo(Number(Encoding.ASCII.GetString(condition.Operand.Span))),
                condition.Comparison
            );
        }
        catch (FailedException)
        {
            return condition.Comparison == Comparison.NotEqual;
        }
    }

    private static bool Column(Condition condition, Row? row)
    {
        JsonNode? found = null;
        try
        {
            var json = row is null ? null : JsonNode.Parse(row.Value.Span) as JsonObject;
            found =
                json is null ? null
                : json.ContainsKey(condition.Column!) || condition.Missing.IsEmpty ? json[condition.Column!]
                : JsonNode.Parse(condition.Missing.Span);
        }
        catch (JsonException)
        {
            // Nothing is a column of what is no JSON.
        }

        var named = JsonNode.Parse(condition.Operand.Span);
        if (condition.Comparison <= Comparison.NotEqual)
        {
            return JsonNode.DeepEquals(found, named) == (condition.Comparison == Comparison.Equal);
        }

        int? order = (found?.GetValueKind(), named?.GetValueKind()) switch
        {
            (JsonValueKind.Number, JsonValueKind.Number) => Number(found.ToJsonString())
                .CompareTo(Number(named.ToJsonString())),
            (JsonValueKind.String, JsonValueKind.String) => string.CompareOrdinal(
                found.GetValue<string>(),
                named.GetValue<string>()
            ),
            (JsonValueKind.True or JsonValueKind.False, JsonValueKind.True or JsonValueKind.False) => found
                .GetValue<bool>()
                .CompareTo(named.GetValue<bool>()),
            _ => null,
        };
        return order is { } known && Holds(known, condition.Comparison);
    }

    private static bool Holds(int order, Comparison comparison) =>
        comparison switch
        {
            Comparison.Equal => order == 0,
            Comparison.NotEqual => order != 0,
            Comparison.Less => order < 0,
            Comparison.LessOrEqual => order <= 0,
            Comparison.Greater => order > 0,
            _ => order >= 0,
        };
}

using System.Collections.Immutable;
using System.Globalization;
using System.Text;
using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Tools.LogTool;

/// <summary>Formats a transaction of several operations for a log dump, as text or as JSON.</summary>
internal static class TransactionText
{
    private const int MaxItemsDisplayed = 3;

    /// <summary>Describes a transaction in a few words.</summary>
    public static void Append(StringBuilder text, Transaction transaction)
    {
        if (!transaction.If.IsEmpty)
        {
            text.Append("if ");
            Append(text, transaction.If, " and ", Append);
            text.Append(" then ");
        }

        AppendBranch(text, transaction.Then);
        if (!transaction.Else.IsEmpty)
        {
            text.Append(" else ");
            AppendBranch(text, transaction.Else);
        }
    }

    /// <summary>Writes everything but the row values into an open JSON object.</summary>
    public static void Write(Utf8JsonWriter json, Transaction transaction)
    {
        json.WriteString("op", "transaction");
        json.WriteStartArray("requires");
        foreach (var (table, revision) in transaction.Requires)
        {
            json.WriteStartObject();
            json.WriteString("table", table);
            json.WriteNumber("revision", revision);
            json.WriteEndObject();
        }

        json.WriteEndArray();
        json.WriteStartArray("if");
        foreach (var condition in transaction.If)
        {
            Write(json, condition);
        }

        json.WriteEndArray();
        WriteBranch(json, "then", transaction.Then);
        WriteBranch(json, "else", transaction.Else);
    }

    private static void AppendBranch(StringBuilder text, ImmutableArray<Operation> branch)
    {
        text.Append('{');
        Append(text, branch, ", ", static (text, operation) => text.Append(operation.Describe()));
        text.Append('}');
    }

    private static void Append<T>(
        StringBuilder text,
        ImmutableArray<T> items,
        string separator,
        Action<StringBuilder, T> append
    )
    {
        for (var i = 0; i < Math.Min(items.Length, MaxItemsDisplayed); i++)
        {
            text.Append(i == 0 ? "" : separator);
            append(text, items[i]);
        }

        if (items.Length > MaxItemsDisplayed)
        {
            text.Append(CultureInfo.InvariantCulture, $"{separator}{items.Length - MaxItemsDisplayed} more");
        }
    }

    private static void Append(StringBuilder text, Condition condition)
    {
        text.Append(BytesText.Format(condition.Table))
            .Append(' ')
            .Append(BytesText.Format(condition.Key.Span))
            .Append(' ');
        if (condition.End is { } end)
        {
            text.Append("to ").Append(BytesText.Format(end.Span)).Append(' ');
        }

        text.Append(Name(condition.Subject));
        text.Append(condition.Column is { } column ? " " + BytesText.Format(column) : "");
        text.Append(' ').Append(Name(condition.Comparison)).Append(' ');
        switch (condition.Subject)
        {
            case ConditionSubject.Value
            or ConditionSubject.Amount
            or ConditionSubject.Column
            or ConditionSubject.ColumnOr:
                text.Append(CultureInfo.InvariantCulture, $"({condition.Operand.Length} bytes)");
                break;
            case ConditionSubject.RevisionIn:
                text.AppendJoin(' ', Revisions(condition));
                break;
            default:
                text.Append(CultureInfo.InvariantCulture, $"{condition.Number}");
                break;
        }
    }

    private static void Write(Utf8JsonWriter json, Condition condition)
    {
        json.WriteStartObject();
        json.WriteString("table", condition.Table);
        BytesText.Write(json, "key", condition.Key.Span);
        if (condition.End is { } end)
        {
            BytesText.Write(json, "end", end.Span);
        }

        json.WriteString("subject", Name(condition.Subject));
        if (condition.Column is { } column)
        {
            json.WriteString("column", column);
        }

        json.WriteString("comparison", Name(condition.Comparison));
        switch (condition.Subject)
        {
            case ConditionSubject.Value
            or ConditionSubject.Amount
            or ConditionSubject.Column
            or ConditionSubject.ColumnOr:
                json.WriteNumber("operandLength", condition.Operand.Length);
                break;
            case ConditionSubject.RevisionIn:
                json.WriteStartArray("revisions");
                foreach (var revision in Revisions(condition))
                {
                    json.WriteNumberValue(revision);
                }

                json.WriteEndArray();
                break;
            default:
                json.WriteNumber("number", condition.Number);
                break;
        }

        json.WriteEndObject();
    }

    private static void WriteBranch(Utf8JsonWriter json, string name, ImmutableArray<Operation> branch)
    {
        json.WriteStartArray(name);
        foreach (var operation in branch)
        {
            operation.Describe(json);
        }

        json.WriteEndArray();
    }

    /// <summary>Decodes the list of a <c>RevisionIn</c> condition, which has 8 bytes for each revision.</summary>
    private static IEnumerable<long> Revisions(Condition condition) =>
        Enumerable
            .Range(0, condition.Operand.Length / 8)
            .Select(i =>
                System.Buffers.Binary.BinaryPrimitives.ReadInt64LittleEndian(condition.Operand.Span[(8 * i)..])
            );

    private static string Name(ConditionSubject subject) =>
        subject switch
        {
            ConditionSubject.Revision => "revision",
            ConditionSubject.Version => "version",
            ConditionSubject.Created => "created",
            ConditionSubject.Value => "value",
            ConditionSubject.Exists => "exists",
            ConditionSubject.Amount => "amount",
            ConditionSubject.Column or ConditionSubject.ColumnOr => "column",
            ConditionSubject.Lease => "lease",
            _ => "revision-in",
        };

    private static string Name(Comparison comparison) => Where.Operators[(int)comparison - 1];
}

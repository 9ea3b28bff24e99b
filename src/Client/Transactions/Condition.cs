using System.Text.Json;

namespace RaftCluster.Client;

/// <summary>
/// A condition on a row, which decides whether a <see cref="Transaction"/> runs its <c>Then</c> or its <c>Else</c>
/// operations. Create one with <see cref="RowAddress"/>.
/// </summary>
public sealed class Condition
{
    private readonly RowAddress _row;
    private readonly string _subject;
    private readonly Comparison _comparison;
    private readonly Action<Utf8JsonWriter> _operand;

    /// <summary>Creates a condition such as <c>{"key":"a","value":3,"op":…}</c>.</summary>
    /// <param name="row">The row that is tested.</param>
    /// <param name="subject">The name of the JSON member that says what is tested, such as <c>exists</c>.</param>
    /// <param name="comparison">How it is compared.</param>
    /// <param name="operand">Writes that member's value, with which the row is compared.</param>
    internal Condition(RowAddress row, string subject, Comparison comparison, Action<Utf8JsonWriter> operand)
    {
        _row = row;
        _subject = subject;
        _comparison = comparison;
        _operand = operand;
    }

    /// <summary>The column whose value is tested; null if the condition is about the row as a whole.</summary>
    internal string? ColumnName { get; init; }

    internal void Write(Utf8JsonWriter writer)
    {
        writer.WriteStartObject();
        _row.Write(writer);
        if (ColumnName is not null)
        {
            writer.WriteString("column", ColumnName);
        }

        writer.WritePropertyName(_subject);
        _operand(writer);
        writer.WriteString("op", WireNames.Of(_comparison));
        writer.WriteEndObject();
    }
}

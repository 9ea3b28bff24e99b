using System.Globalization;
using System.Text;
using System.Text.Json;
using RaftCluster.Node.Consensus;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Tools.LogTool;

/// <summary>
/// Formats a command entry for a log dump, as text or as JSON. Each of its transactions has one of three forms: a
/// clearing (the removal of a large range, with a transaction that runs first), a full transaction, or a single put,
/// delete or range delete. An envelope may wrap any of them with an idempotency key and fences.
/// </summary>
internal static class EntryText
{
    private const int MaxTransactionsDisplayed = 3;

    /// <summary>Describes an entry in a few words.</summary>
    /// <exception cref="ExpectationException">The entry is malformed.</exception>
    public static string Of(ReadOnlySpan<byte> entry)
    {
        var text = new StringBuilder();
        var reader = EntryCodec.ReadTransactions(entry);
        var count = 0;
        while (reader.Next(out var transaction))
        {
            if (++count <= MaxTransactionsDisplayed)
            {
                text.Append(count == 1 ? "" : "; ");
                Append(text, transaction);
            }
        }

        return count <= MaxTransactionsDisplayed
            ? text.ToString()
            : text.Append(CultureInfo.InvariantCulture, $"; and {count - MaxTransactionsDisplayed} more").ToString();
    }

    /// <summary>Writes everything but the row values into an open JSON object.</summary>
    /// <exception cref="ExpectationException">The entry is malformed; nothing was written.</exception>
    public static void Write(Utf8JsonWriter json, ReadOnlySpan<byte> entry)
    {
        // Decode it all once first, so that a malformed entry throws before any JSON is written.
        var check = EntryCodec.ReadTransactions(entry);
        while (check.Next(out _)) { }

        var reader = EntryCodec.ReadTransactions(entry);
        json.WriteString("requestId", reader.Header.RequestId.ToString());
        json.WriteString("time", UnixTime.FromMicroseconds(reader.Header.Time).UtcDateTime);
        json.WriteStartArray("transactions");
        while (reader.Next(out var transaction))
        {
            Write(json, transaction);
        }

        json.WriteEndArray();
    }

    private static void Append(StringBuilder text, in TransactionView transaction)
    {
        if (transaction.Envelope is { } envelope)
        {
            Append(text, envelope);
        }

        if (transaction.Clearing is { } clearing)
        {
            var start = BytesText.Format(clearing.Range.Start.Span);
            var end = BytesText.Format(clearing.Range.End.Span);
            text.Append(
                CultureInfo.InvariantCulture,
                $"clear {BytesText.Format(clearing.Table)} [{start}, {end}) with "
            );
            TransactionText.Append(text, clearing.First);
            return;
        }

        if (transaction.Transaction is { } fullTransaction)
        {
            TransactionText.Append(text, fullTransaction);
            return;
        }

        text.Append(Name(transaction.Kind)).Append(' ').Append(BytesText.Format(transaction.Table)).Append(' ');
        switch (transaction.Kind)
        {
            case CommandKind.DeleteRange:
                text.Append('[')
                    .Append(BytesText.Format(transaction.Start))
                    .Append(", ")
                    .Append(BytesText.Format(transaction.End))
                    .Append(')');
                break;
            case CommandKind.Put:
                text.Append(BytesText.Format(transaction.Key))
                    .Append(CultureInfo.InvariantCulture, $" ({transaction.Value.Length} bytes)");
                break;
            default:
                text.Append(BytesText.Format(transaction.Key));
                break;
        }

        var when = transaction.When.ToPrecondition();
        if (when.Kind != PreconditionKind.None)
        {
            text.Append(" if ")
                .Append(Name(when.Kind))
                .Append(when.Revisions.IsEmpty ? "" : $" {string.Join(' ', when.Revisions)}");
        }
    }

    private static void Write(Utf8JsonWriter json, in TransactionView transaction)
    {
        json.WriteStartObject();
        if (transaction.Envelope is { } envelope)
        {
            Write(json, envelope);
        }

        if (transaction.Clearing is { } clearing)
        {
            json.WriteStartObject("clear");
            json.WriteString("table", clearing.Table);
            BytesText.Write(json, "start", clearing.Range.Start.Span);
            BytesText.Write(json, "end", clearing.Range.End.Span);
            // The size that the range had at an earlier revision.
            json.WriteNumber("revision", clearing.Known.Revision);
            json.WriteNumber("rows", clearing.Known.Size.Rows);
            json.WriteNumber("bytes", clearing.Known.Size.Bytes);
            json.WriteEndObject();
        }

        if ((transaction.Transaction ?? transaction.Clearing?.First) is { } fullTransaction)
        {
            TransactionText.Write(json, fullTransaction);
            json.WriteEndObject();
            return;
        }

        json.WriteString("op", Name(transaction.Kind));
        BytesText.Write(json, "table", transaction.Table);
        if (transaction.Kind == CommandKind.DeleteRange)
        {
            BytesText.Write(json, "start", transaction.Start);
            BytesText.Write(json, "end", transaction.End);
        }
        else
        {
            BytesText.Write(json, "key", transaction.Key);
        }

        if (transaction.Kind == CommandKind.Put)
        {
            json.WriteNumber("valueLength", transaction.Value.Length);
            if (!transaction.ContentType.IsEmpty)
            {
                BytesText.Write(json, "contentType", transaction.ContentType);
            }
        }

        var when = transaction.When.ToPrecondition();
        if (when.Kind != PreconditionKind.None)
        {
            json.WriteStartObject("when");
            json.WriteString("kind", Name(when.Kind));
            json.WriteStartArray("revisions");
            foreach (var revision in when.Revisions)
            {
                json.WriteNumberValue(revision);
            }

            json.WriteEndArray();
            json.WriteEndObject();
        }

        json.WriteEndObject();
    }

    private static void Append(StringBuilder text, TransactionEnvelope envelope)
    {
        if (envelope.Key is { } idempotency)
        {
            text.Append("key ").Append(BytesText.Format(idempotency.Key)).Append(' ');
        }

        foreach (var (name, number) in envelope.Fences)
        {
            text.Append(CultureInfo.InvariantCulture, $"fence {BytesText.Format(name)};{number} ");
        }
    }

    private static void Write(Utf8JsonWriter json, TransactionEnvelope envelope)
    {
        if (envelope.Key is { } idempotency)
        {
            json.WriteStartObject("idempotency");
            json.WriteString("key", idempotency.Key);
            json.WriteString("requestHash", idempotency.RequestHash.ToString());
            json.WriteNumber("keepForMs", idempotency.KeepForMs);
            json.WriteNumber("keepAtMost", idempotency.KeepAtMost);
            json.WriteEndObject();
        }

        json.WriteStartArray("fences");
        foreach (var (name, number) in envelope.Fences)
        {
            json.WriteStartObject();
            json.WriteString("lock", name);
            json.WriteNumber("fence", number);
            json.WriteEndObject();
        }

        json.WriteEndArray();
    }

    private static string Name(CommandKind kind) =>
        kind switch
        {
            CommandKind.Put => "put",
            CommandKind.Delete => "delete",
            _ => "delete-range",
        };

    private static string Name(PreconditionKind kind) =>
        kind switch
        {
            PreconditionKind.Exists => "exists",
            PreconditionKind.Absent => "absent",
            PreconditionKind.RevisionIn => "revision-in",
            PreconditionKind.RevisionNotIn => "revision-not-in",
            _ => "any",
        };
}

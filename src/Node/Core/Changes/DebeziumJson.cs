using System.Buffers;
using System.Buffers.Text;
using System.Text;
using System.Text.Json;
using RaftCluster.Node.Platform.Configuration;

namespace RaftCluster.Node.Core.Changes;

/// <summary>Writes changes in Debezium's envelope, as its JSON converter does without schemas.</summary>
/// <param name="hasKeyColumn">Whether the rows of all tables get their key as a column. Those of kv always do.</param>
internal sealed class DebeziumJson(string cluster, bool hasKeyColumn)
{
    /// <summary>The constant start of the member <c>source</c>. <see cref="Write"/> completes the object.</summary>
    private readonly byte[] _source = Encoding.UTF8.GetBytes(
        $",\"source\":{{\"version\":\"{Product.Version}\",\"connector\":\"raftcluster\","
            + $"\"name\":\"{JsonEncodedText.Encode(cluster)}\",\"db\":\"{JsonEncodedText.Encode(cluster)}\""
    );

    /// <summary>Writes one change, on one line.</summary>
    /// <param name="change">The change. Its fields are JSON text already, and empty if they are missing.</param>
    public void Write(IBufferWriter<byte> output, in EventFields change)
    {
        // Maps insert, update, delete and snapshot to Debezium's codes: create, update, delete and read.
        var operation = change.Operation[0] switch
        {
            (byte)'i' => "c"u8,
            (byte)'u' => "u"u8,
            (byte)'d' => "d"u8,
            _ => "r"u8,
        };
        output.Write("{\"before\":"u8);
        WriteRow(output, change, change.Before);
        output.Write(",\"after\":"u8);
        WriteRow(output, change, change.After);
        output.Write(_source);
        WriteMember(output, ",\"table\":"u8, change.Table);
        WriteMember(output, ",\"key\":"u8, change.Key);
        WriteMember(output, ",\"key64\":"u8, change.Key64);
        WriteMember(output, ",\"site\":"u8, change.Site);
        WriteMember(output, ",\"expired\":"u8, change.Expired);
        WriteMember(output, ",\"id\":"u8, change.Id);
        WriteNumber(output, ",\"revision\":"u8, change.Revision);
        WriteNumber(output, ",\"ts_ms\":"u8, change.Milliseconds);
        output.Write(operation[0] == 'r' ? ",\"snapshot\":\"true\"}"u8 : ",\"snapshot\":\"false\"}"u8);
        output.Write(",\"op\":\""u8);
        output.Write(operation);

        // Use the time of the change, not of the delivery, so that a redelivery has the same bytes.
        WriteNumber(output, "\",\"ts_ms\":"u8, change.Milliseconds);
        output.Write("}"u8);
    }

    /// <summary>
    /// Writes a row, perhaps with its key as an additional first member, because a sink finds a row by its columns. If
    /// the row has a member of that name already, the key's name gets two underscores in front.
    /// </summary>
    private void WriteRow(IBufferWriter<byte> output, in EventFields change, ReadOnlySpan<byte> row)
    {
        // A row of kv is an envelope around its value, and has no members that a user has named.
        var isKeyValue = change.Table.SequenceEqual("\"kv\""u8);

        // A row that is missing or is no object can't take a member.
        if (row is not [(byte)'{', ..] || !(isKeyValue || hasKeyColumn))
        {
            output.Write(row.IsEmpty ? "null"u8 : row);
            return;
        }

        var isTaken = !isKeyValue && HasKeyMember(row);
        WriteMember(output, isTaken ? "{\"__key\":"u8 : "{\"key\":"u8, change.Key);
        WriteMember(output, isTaken ? ",\"__key64\":"u8 : ",\"key64\":"u8, change.Key64);

        // The row's own members follow, without its opening brace, and after a comma unless there are none.
        var rest = row[1..].TrimStart(" \t"u8);
        WriteMember(output, rest[0] == '}' ? default : ","u8, rest);
    }

    private static bool HasKeyMember(ReadOnlySpan<byte> row)
    {
        var reader = new Utf8JsonReader(row, new JsonReaderOptions { MaxDepth = 256 });
        reader.Read();
        while (reader.Read() && reader.TokenType == JsonTokenType.PropertyName)
        {
            if (reader.ValueTextEquals("key"u8) || reader.ValueTextEquals("key64"u8))
            {
                return true;
            }

            reader.Skip();
        }

        return false;
    }

    /// <summary>Writes a member, unless its value is empty. The name includes the punctuation around it.</summary>
    private static void WriteMember(IBufferWriter<byte> output, ReadOnlySpan<byte> name, ReadOnlySpan<byte> value)
    {
        if (!value.IsEmpty)
        {
            output.Write(name);
            output.Write(value);
        }
    }

    private static void WriteNumber(IBufferWriter<byte> output, ReadOnlySpan<byte> name, long value)
    {
        output.Write(name);
        const int MaxLengthOfLong = 20;
        Utf8Formatter.TryFormat(value, output.GetSpan(MaxLengthOfLong), out var written);
        output.Advance(written);
    }
}

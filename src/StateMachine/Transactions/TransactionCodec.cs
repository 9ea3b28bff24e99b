using System.Collections.Immutable;

namespace RaftCluster.StateMachine;

/// <summary>
/// Encodes and decodes a transaction of several operations, which follows its kind in an entry. All numbers are
/// little-endian. A requirement names the revision that a table's definition must still have; 0 if the table must not
/// exist.
/// <code>
/// transaction = count:u16, requirement × count, count:u16, condition × count, branch, branch
/// requirement = table, revision:i64
/// condition   = subject:u8, comparison:u8, table, key, by subject:
///   revision (1), version (2), created (3), exists (5) = number:i64
///   value (4)       = length:u32, value
///   column (6)      = name, length:u32, JSON
///   revision in (7) = count:u8, revision:i64 × count
///   column or (8)   = name, length:u32, JSON, length:u32, JSON
///   amount (9)      = length:u32, a number as JSON writes it
///   lease (10)      = number:i64
///   Since format 4, 0x80 in subject says that it is about all rows from key on, and that end:key follows it.
/// branch      = count:u16, operation × count (see <see cref="OperationCodec"/>)
/// table       = length:u8, UTF-8
/// key, name   = length:u16, bytes
/// </code>
/// </summary>
internal static class TransactionCodec
{
    public static void Write(ByteWriter writer, Transaction transaction)
    {
        Expect.That(
            transaction.Requires.Length <= Transaction.MaximumRequirements,
            "a transaction's requirements must be within their limit"
        );
        Expect.That(
            transaction.If.Length <= Transaction.MaximumOperations,
            "a transaction's conditions must be within their limit"
        );
        Expect.That(
            transaction.Then.Length + transaction.Else.Length <= Transaction.MaximumOperations,
            "a transaction's operations must be within their limit"
        );
        writer.U16(transaction.Requires.Length, "requirements");
        foreach (var requirement in transaction.Requires)
        {
            writer.WriteTable(requirement.Table);
            Expect.That(requirement.Revision >= 0, "a required revision must not be negative");
            writer.I64(requirement.Revision);
        }

        ChoiceCodec.Write(writer, transaction.If, transaction.Then, transaction.Else);
    }

    public static Transaction Read(scoped ref SpanReader reader)
    {
        var requires = ReadRequirements(ref reader);
        var (conditions, then, otherwise) = ChoiceCodec.Read(ref reader);
        reader.Require(
            then.Length + otherwise.Length <= Transaction.MaximumOperations,
            "there are more operations than the limit"
        );
        reader.Require(reader.AtEnd, "bytes follow the last operation");
        return new Transaction(requires, conditions, then, otherwise);
    }

    private static ImmutableArray<TableRequirement> ReadRequirements(scoped ref SpanReader reader)
    {
        var count = reader.U16("requirement count");
        reader.Require(count <= Transaction.MaximumRequirements, "there are more requirements than the limit");
        var requires = ImmutableArray.CreateBuilder<TableRequirement>(count);
        for (var i = 0; i < count; i++)
        {
            var table = reader.ReadTable();
            var revision = reader.I64("required revision");
            reader.Require(revision >= 0, "a required revision is negative");
            requires.Add(new TableRequirement(table, revision));
        }

        return requires.MoveToImmutable();
    }
}

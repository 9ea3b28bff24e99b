using RaftCluster.StateMachine.Json;

namespace RaftCluster.StateMachine;

/// <summary>
/// Encodes and decodes the outcomes of writes. The format has two uses: on disk under idempotency keys
/// (<c>StoredOutcome</c>), and between nodes in the response to a forwarded write (<c>ForwardingFrames</c>). All
/// numbers are little-endian.
/// <code>
/// outcome = format:u8 (1), kind:u8, revision:i64, by kind:
///   written (1)    = version:i64
///   deleted (2)    = count:i64
///   absent (3)     =
///   refused (4)    = row's revision:i64
///   transacted (5) = succeeded:u8, count:u16, result × count (see <see cref="ResultCodec"/>)
///   failed (6)     = failure kind:u8, operation:i32 as u32, in else:u8, length:u16, detail,
///                    and for the failure kind 20: step:u16, cause:u8, depth:u8, count:u8, segment × count
///   fenced (7)     = length:u16, lock name, fence:i64
/// segment = 0:u8, index:u32 | 1:u8, length:u16, name
/// </code>
/// Of a failure, <c>operation</c> is the index of the operation that failed (-1 for none), and <c>in else</c> says
/// whether it is in the transaction's else branch.
/// </summary>
public static class OutcomeCodec
{
    /// <summary>The format that this code writes, and the only one that it reads.</summary>
    public const byte Format = 1;

    /// <summary>The bytes that are stored of a name in a path. An error shows fewer.</summary>
    private const ushort MaxNameBytes = 400;

    private enum Kind : byte
    {
        Written = 1,
        Deleted = 2,
        Absent = 3,
        Refused = 4,
        Transacted = 5,
        Failed = 6,
        Fenced = 7,
    }

    /// <summary>Writes an outcome.</summary>
    /// <param name="outcome">
    /// Any but <see cref="Outcome.Replayed"/> and <see cref="Outcome.KeyReused"/>, which are not stored.
    /// </param>
    public static byte[] Encode(Outcome outcome)
    {
        var writer = new ByteWriter();
        Write(writer, outcome);
        return writer.End();
    }

    internal static void Write(ByteWriter writer, Outcome outcome)
    {
        writer.U8(Format);
        writer.U8((byte)KindOf(outcome));
        writer.I64(outcome.Revision);
        switch (outcome)
        {
            case Outcome.Written written:
                writer.I64(written.Version);
                break;
            case Outcome.Deleted deleted:
                writer.I64(deleted.Count);
                break;
            case Outcome.Rejected rejected:
                writer.I64(rejected.RowRevision);
                break;
            case Outcome.Transacted transacted:
                writer.Flag(transacted.Succeeded);
                writer.U16(transacted.Results.Length, "results");
                foreach (var result in transacted.Results)
                {
                    result.Write(writer);
                }

                break;
            case Outcome.Failed failed:
                writer.U8((byte)failed.Kind);
                writer.U32((uint)failed.Operation);
                writer.Flag(failed.InElse);
                writer.Message(failed.Detail);
                if (failed.Mismatch is { } mismatch)
                {
                    WriteMismatch(writer, mismatch);
                }

                break;
            case Outcome.Fenced fenced:
                writer.Text(fenced.Lock, FieldLimits.MaximumKeyLength, "a lock's name must be within its limits");
                writer.I64(fenced.Fence);
                break;
        }
    }

    /// <summary>Reads an outcome.</summary>
    /// <exception cref="ExpectationException">It is damaged, or a newer version of this code wrote it.</exception>
    public static Outcome Decode(ReadOnlySpan<byte> bytes)
    {
        var reader = new SpanReader(bytes, "outcome");
        reader.Require(reader.U8("format") == Format, "format is unknown: a newer version wrote it, or it is corrupt");
        var kind = (Kind)reader.U8("kind");
        var revision = reader.I64("revision");
        Outcome? outcome = kind switch
        {
            Kind.Written => new Outcome.Written(revision, reader.I64("version")),
            Kind.Deleted => new Outcome.Deleted(revision, reader.I64("count")),
            Kind.Absent => new Outcome.Absent(revision),
            Kind.Refused => new Outcome.Rejected(revision, reader.I64("row's revision")),
            Kind.Transacted => ReadTransacted(ref reader, revision),
            Kind.Failed => ReadFailed(ref reader, revision),
            Kind.Fenced => new Outcome.Fenced(
                revision,
                reader.Text(FieldLimits.MaximumKeyLength, "lock name"),
                reader.I64("fence")
            ),
            _ => null,
        };
        reader.Require(outcome is not null, "kind is unknown");
        reader.Require(reader.AtEnd, "unexpected trailing bytes");
        return outcome;
    }

    private static Kind KindOf(Outcome outcome) =>
        outcome switch
        {
            Outcome.Written => Kind.Written,
            Outcome.Deleted => Kind.Deleted,
            Outcome.Absent => Kind.Absent,
            Outcome.Rejected => Kind.Refused,
            Outcome.Transacted => Kind.Transacted,
            Outcome.Failed => Kind.Failed,
            Outcome.Fenced => Kind.Fenced,
            _ => throw Expect.Unhandled(outcome),
        };

    private static Outcome.Transacted ReadTransacted(scoped ref SpanReader reader, long revision)
    {
        var succeeded = reader.Flag("succeeded");
        var results = new OperationResult[reader.U16("result count")];
        for (var i = 0; i < results.Length; i++)
        {
            results[i] = ResultCodec.Read(ref reader);
        }

        return new Outcome.Transacted(revision, succeeded, [.. results]);
    }

    private static Outcome.Failed ReadFailed(scoped ref SpanReader reader, long revision)
    {
        var kind = (FailureKind)reader.U8("failure kind");
        reader.Require(Enum.IsDefined(kind), "failure kind is unknown");
        var operation = (int)reader.U32("operation");
        var inElse = reader.Flag("in else");
        return new Outcome.Failed(revision, kind, operation, reader.Text(ushort.MaxValue, "detail"), inElse)
        {
            Mismatch = kind == FailureKind.PathMismatch ? ReadMismatch(ref reader) : null,
        };
    }

    private static void WriteMismatch(ByteWriter writer, PathMismatch mismatch)
    {
        writer.U16(mismatch.Step, "steps");
        writer.U8((byte)mismatch.Cause);
        writer.U8((byte)mismatch.Depth);
        writer.U8((byte)mismatch.Path.Count);
        foreach (var (name, index) in mismatch.Path)
        {
            writer.Flag(name is not null);
            if (name is null)
            {
                writer.U32((uint)index);
            }
            else
            {
                writer.Message(name, MaxNameBytes);
            }
        }
    }

    private static PathMismatch ReadMismatch(scoped ref SpanReader reader)
    {
        var (step, cause, depth) = (reader.U16("step"), (MismatchCause)reader.U8("cause"), reader.U8("depth"));
        var path = new PathSegment[reader.U8("path length")];
        reader.Require(Enum.IsDefined(cause) && depth < path.Length, "path mismatch is unknown");
        for (var i = 0; i < path.Length; i++)
        {
            path[i] = reader.Flag("is name")
                ? new PathSegment(reader.Text(MaxNameBytes, "name"), Index: 0)
                : new PathSegment(Name: null, (int)reader.U32("index"));
        }

        return new PathMismatch(step, path, depth, cause);
    }
}

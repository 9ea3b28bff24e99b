using System.Buffers;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// One item of a batch: an operation that writes one row, or a transaction that only writes. Each item may have its own
/// idempotency key.
/// </summary>
internal sealed class BatchItem : Change
{
    public const string KeyMember = "idempotencyKey";

    private readonly OperationInput? _singleOperation;
    private readonly TransactionInput _input;

    private BatchItem(TransactionInput input, OperationInput? singleOperation, string? key, Hash128 hash)
    {
        _input = input;
        _singleOperation = singleOperation;
        Key = key;
        Hash = hash;
    }

    /// <summary>Its idempotency key; null if it has none.</summary>
    public string? Key { get; }

    /// <summary>
    /// A hash of its text, which distinguishes it from another item with the same key; 0 when it has no key.
    /// </summary>
    public Hash128 Hash { get; }

    /// <summary>Its JSON, which is valid until the request ends.</summary>
    public JsonElement Source { get; set; }

    /// <summary>The item as its client sent it, if a forwarding site has rewritten it; otherwise null.</summary>
    public ClientRequest? Original { get; set; }

    /// <summary>The length of its text, in bytes.</summary>
    public int Length { get; private init; }

    /// <summary>Its place in the batch.</summary>
    public int Number { get; set; }

    /// <summary>The stored rows that it parses; null unless the leader has measured them.</summary>
    public ParsedRows? Parsed { get; set; }

    public override int? Part => Number;

    /// <summary>The item as a transaction.</summary>
    public TransactionInput Input => _input;

    /// <summary>Parses an item from JSON that was already checked to be strict.</summary>
    /// <param name="path">The item's path in the request body, for errors.</param>
    /// <param name="maxValueLength">The maximum length of a value, in bytes.</param>
    /// <returns>What is wrong with the item; null if it is valid.</returns>
    public static ValidationError? Read(JsonElement json, string path, int maxValueLength, out BatchItem item)
    {
        item = null!;
        var reader = new ObjectReader(json);
        var key = reader.Text(KeyMember);
        if (key is not null && CallerOptions.CheckIdempotencyKey(key) is { } message)
        {
            reader.Fail(KeyMember, message);
        }

        if (reader.Fault is { } keyError)
        {
            return keyError.In(path);
        }

        OperationInput? singleOperation = null;
        TransactionInput input;
        if (reader.Has("op"))
        {
            if (ReadSingleOperation(reader, path, maxValueLength, out singleOperation) is { } fault)
            {
                return fault;
            }

            input = new TransactionInput(If: [], Then: [singleOperation], Else: []) { Path = path };
        }
        else if (ReadTransaction(reader, path, maxValueLength, out input) is { } fault)
        {
            return fault;
        }

        var text = JsonMarshal.GetRawUtf8Value(json);
        item = new BatchItem(input, singleOperation, key, key is null ? 0 : HashOf(text)) { Length = text.Length };
        return null;
    }

    /// <summary>Whether it may remove any number of rows, each of which uses disk space as history.</summary>
    public override bool RemovesMany => TransactionWrite.DeletesRange(_input);

    /// <summary>Whether it may attach rows to an existing lease, whose end then removes them all at once.</summary>
    public override bool PutsOnLease => TransactionWrite.NamesLease(_input);

    /// <summary>Builds the transaction to propose, on the leader.</summary>
    public override Plan Prepare(RequestContext request) =>
        Parsed is { IsTooMuch: true }
            ? Plan.Reject(WriteWorkLimits.ParsesTooMuch)
            : PreparePlain() ?? TransactionWrite.Prepare(request, _input);

    /// <summary>
    /// Builds the transaction on a follower, which then forwards only that. Only a plain put or delete can be built
    /// there. For any other item the result is empty, and the leader gets the request itself.
    /// </summary>
    public override ReadOnlyMemory<byte> PrepareOnFollower(RequestContext request) =>
        request.Node.WriteMemoryLimits.TransactionIfForwardable(request, PreparePlain()?.Transaction ?? default);

    /// <summary>The path of the failed operation in the request body; null when it has none.</summary>
    public override string? FieldOf(Outcome.Failed failed) => TransactionWrite.FieldOf(failed, _input);

    /// <summary>
    /// Makes an error about the idempotency key point to this item's key in the body, instead of the header.
    /// </summary>
    public Problem WithItemPath(Problem problem) =>
        problem.Field == HeaderNames.IdempotencyKey
            ? problem with
            {
                Field = JsonPaths.Join(_input.Path, KeyMember),
            }
            : problem;

    /// <summary>Whether it is one operation that made a new row.</summary>
    public bool CreatedRow(Outcome outcome) =>
        outcome is Outcome.Written { Version: 1 }
        || (
            _singleOperation is not null
            && outcome is Outcome.Transacted { Results: [OperationResult.Written { Version: 1 }] }
        );

    /// <summary>Writes the JSON members that describe the item's outcome.</summary>
    /// <param name="outcome">The outcome, which must not be a failure.</param>
    public void Write(Utf8JsonWriter json, Outcome outcome)
    {
        switch (outcome)
        {
            case Outcome.Written written:
                json.WriteNumber("revision", written.Revision);
                json.WriteNumber("version", written.Version);
                break;
            case Outcome.Deleted or Outcome.Absent:
                json.WriteNumber("revision", outcome.Revision);
                json.WriteBoolean("deleted", outcome is Outcome.Deleted);
                break;
            case Outcome.Transacted transacted when _singleOperation is not null:
                ResultWriter.WriteSingle(json, transacted, _singleOperation);
                break;
            case Outcome.Transacted transacted:
                // The callback writes the rows that were read. It is never called, because an item only writes.
                ResultWriter.WriteAll(
                    json,
                    transacted,
                    transacted.Succeeded ? _input.Then : _input.Else,
                    static (_, table, _, _) => throw new ExpectationException($"no rows of {table} are shown")
                );
                break;
            default:
                throw Expect.Unhandled(outcome);
        }
    }

    /// <summary>Parses an item of the form <c>{"op":…}</c>, which must write exactly one row.</summary>
    private static ValidationError? ReadSingleOperation(
        ObjectReader reader,
        string path,
        int maxValueLength,
        out OperationInput operation
    )
    {
        if (OperationInput.Read(reader, path, maxValueLength, out operation) is { } fault)
        {
            return fault;
        }

        return operation.Head.Form.Effect == OperationEffect.WritesRow
            ? null
            : new ValidationError(
                JsonPaths.Join(path, "op"),
                $"must be {OperationForm.List(OperationEffect.WritesRow)}: an item writes one row, or is a transaction"
            );
    }

    /// <summary>Parses an item of the form <c>{"if":…,"then":…,"else":…}</c>, which must write and not read.</summary>
    private static ValidationError? ReadTransaction(
        ObjectReader reader,
        string path,
        int maxValueLength,
        out TransactionInput input
    )
    {
        if (TransactionInput.Read(reader, maxValueLength, out input, path) is { } fault)
        {
            return fault;
        }

        if (input.Then.IsEmpty && input.Else.IsEmpty)
        {
            return new ValidationError(
                path,
                "writes nothing: an item must have an op, or be a transaction with then or else"
            );
        }

        if (input.Then.Concat(input.Else).FirstOrDefault(operation => operation.IsRead) is { } read)
        {
            return new ValidationError(
                JsonPaths.Join(read.Path, "op"),
                $"is {read.Head.Form.Name}, but a batch can only write: send a transaction that reads as a separate "
                    + "request"
            );
        }

        return null;
    }

    /// <summary>Encodes a put or a delete in <c>kv</c> directly, because it needs no transaction around it.</summary>
    /// <returns>Null for any other item.</returns>
    private Plan? PreparePlain()
    {
        if (_singleOperation is not { Table: TableNames.KeyValue, GeneratesKey: false })
        {
            return null;
        }

        return _singleOperation.Parsed switch
        {
            Operation.Put put when put.Lease == default => Plan.Propose(
                EntryCodec.EncodePut(
                    put.Table,
                    put.Key.Span,
                    new ReadOnlySequence<byte>(put.Value),
                    put.ContentType,
                    Precondition.None
                )
            ),
            Operation.Delete delete => Plan.Propose(
                EntryCodec.EncodeTransaction(new Command.Delete(delete.Table, delete.Key, Precondition.None))
            ),
            _ => null,
        };
    }

    /// <summary>The hash of an item of a batch, as it was written.</summary>
    private static Hash128 HashOf(ReadOnlySpan<byte> item)
    {
        Span<byte> sum = stackalloc byte[SHA256.HashSizeInBytes];
        _ = SHA256.HashData(item, sum);
        return Hash128.Read(sum[..Hash128.Length]);
    }
}

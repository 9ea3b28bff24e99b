using System.Collections.Immutable;
using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;
using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Api;

/// <summary>
/// A parsed transaction: <c>{"if":[…],"then":[…],"else":[…]}</c>. It does not depend on any table's definition yet;
/// binding it to its tables gives the <see cref="Transaction"/> that is proposed.
/// </summary>
internal sealed record TransactionInput(
    ImmutableArray<ConditionInput> If,
    ImmutableArray<OperationInput> Then,
    ImmutableArray<OperationInput> Else
)
{
    /// <summary>
    /// The maximum size of a branch's rows, in bytes. Defaults can make them far longer than the body.
    /// </summary>
    public static long MaxRowBytes { get; } = MemoryPlan.OfProcess.TransactionRows;

    /// <summary>Parses a transaction from JSON that was already checked to be strict.</summary>
    public static ValidationError? Read(JsonElement json, int maxValueLength, out TransactionInput transaction) =>
        Read(new ObjectReader(json), maxValueLength, out transaction);

    /// <summary>Parses a transaction from the unread members of an object.</summary>
    /// <param name="maxValueLength">The maximum length of a value, in bytes.</param>
    /// <param name="path">Its path in the request body; empty when it is the whole body.</param>
    public static ValidationError? Read(
        ObjectReader reader,
        int maxValueLength,
        out TransactionInput transaction,
        string path = ""
    )
    {
        transaction = new TransactionInput([], [], []) { Path = path };
        var conditions = reader.Optional("if");
        var then = reader.Optional("then");
        var otherwise = reader.Optional("else");
        reader.End();
        if (reader.Fault is { } fault)
        {
            return fault.In(path);
        }

        ReadItem<OperationInput> operation = (JsonElement item, string path, out OperationInput read) =>
            OperationInput.Read(new ObjectReader(item), path, maxValueLength, out read);
        ImmutableArray<OperationInput> thens = [];
        ImmutableArray<OperationInput> elses = [];
        fault =
            ReadList<ConditionInput>(transaction.PathOf("if"), conditions, ConditionInput.Read, out var ifs)
            ?? ReadList(transaction.PathOf("then"), then, operation, out thens)
            ?? ReadList(transaction.PathOf("else"), otherwise, operation, out elses);
        transaction = transaction with { If = ifs, Then = thens, Else = elses };
        return fault ?? transaction.CheckLimits();
    }

    /// <summary>Its path in the request body; empty when it is the whole body.</summary>
    public string Path { get; init; } = "";

    private string PathOf(string member) => JsonPaths.Join(Path, member);

    public bool OnlyReads => Then.All(operation => operation.IsRead) && Else.All(operation => operation.IsRead);

    /// <summary>How many operations it runs at most.</summary>
    public int OperationCount => Math.Max(Then.Length, Else.Length);

    /// <summary>Whether its response may hold rows.</summary>
    public bool HasReads => Then.Any(static read => read.IsRead) || Else.Any(static read => read.IsRead);

    /// <summary>The keys that its conditions and either branch may read or write.</summary>
    public IEnumerable<TouchedKeys> Touches() =>
        If.Select(condition => TouchedKeys.Row(condition.Table, condition.Key, writes: false))
            .Concat(Then.Concat(Else).SelectMany(operation => operation.Parsed.Touches()));

    /// <summary>The existing leases that it may put rows on.</summary>
    public IEnumerable<long> Leases() => Then.Concat(Else).Select(operation => operation.Lease.Id).Where(id => id > 0);

    /// <summary>Whether a condition or an operation is about the table of the tokens.</summary>
    public bool NamesTokens() =>
        If.Any(static condition => condition.Table == SystemTables.Tokens)
        || Then.Any(static operation => operation.Table == SystemTables.Tokens)
        || Else.Any(static operation => operation.Table == SystemTables.Tokens);

    /// <summary>The tables that it names, each once, with the JSON path of its first use, for error messages.</summary>
    public IEnumerable<(string Table, string Place)> Tables() =>
        If.Select(condition => (condition.Table, condition.Path))
            .Concat(Then.Concat(Else).Select(operation => (operation.Table, operation.Path)))
            .DistinctBy(named => named.Item1);

    /// <summary>
    /// Builds the transaction to propose, from the definitions of its tables. The transaction requires those
    /// definitions to be unchanged when it is applied. <paramref name="moment"/> supplies generated defaults, such as
    /// the current time. Returns the validation error, or null.
    /// </summary>
    public ValidationError? Bind(
        IReadOnlyDictionary<string, Table> tables,
        DefaultsContext moment,
        out Transaction transaction
    )
    {
        transaction = Transaction.Of();
        var conditions = ImmutableArray.CreateBuilder<Condition>();
        foreach (var condition in If)
        {
            if (condition.Bind(tables[condition.Table], out var bound) is { } fault)
            {
                return fault.In(condition.Path);
            }

            conditions.AddRange(bound);
        }

        // One condition on several columns binds to several comparisons, so check the limit again.
        if (conditions.Count > Transaction.MaximumOperations)
        {
            return new ValidationError(
                PathOf("if"),
                $"has more than {Transaction.MaximumOperations} comparisons, counting one for each compared column"
            );
        }

        ImmutableArray<Operation> otherwise = [];
        if ((Bind(Then, tables, moment, out var then) ?? Bind(Else, tables, moment, out otherwise)) is { } error)
        {
            return error;
        }

        transaction = new Transaction(
            [.. tables.Values.Select(table => table.Requirement).OfType<TableRequirement>()],
            conditions.DrainToImmutable(),
            then,
            otherwise
        );
        return null;
    }

    private static ValidationError? Bind(
        ImmutableArray<OperationInput> operations,
        IReadOnlyDictionary<string, Table> tables,
        DefaultsContext moment,
        out ImmutableArray<Operation> bound
    )
    {
        var builder = ImmutableArray.CreateBuilder<Operation>(operations.Length);
        var bytes = 0L;
        bound = [];
        foreach (var operation in operations)
        {
            if (operation.Bind(tables[operation.Table], moment, out var one) is { } fault)
            {
                return fault.In(operation.Path);
            }

            // Count what defaults can enlarge: a put's row, and what a patch or an add carries for missing columns.
            bytes += one switch
            {
                Operation.Put put => put.Value.Length,
                Operation.Patch patch => patch.Missing.Length,
                Operation.Add add => add.NewRow.Length,
                _ => 0,
            };
            if (bytes > MaxRowBytes)
            {
                var detail = $"makes the rows, with their defaults, longer than {MaxRowBytes} bytes together";
                return new ValidationError(operation.Path, detail, ValidationErrorKind.TooLong);
            }

            builder.Add(one);
        }

        bound = builder.MoveToImmutable();
        return CheckRevisionKeys(operations, tables);
    }

    /// <summary>
    /// Rejects two inserts into a table whose keys are revisions, because both rows would get the same key.
    /// </summary>
    private static ValidationError? CheckRevisionKeys(
        ImmutableArray<OperationInput> operations,
        IReadOnlyDictionary<string, Table> tables
    )
    {
        var second = operations
            .Where(operation => operation.GeneratesKey && tables[operation.Table].Definition.Key == TableKey.Revision)
            .GroupBy(operation => operation.Table, StringComparer.Ordinal)
            .Select(of => of.ElementAtOrDefault(1))
            .FirstOrDefault(operation => operation is not null);
        return second is null
            ? null
            : new ValidationError(
                $"{second.Path}.table",
                $"{second.Table} uses revisions as keys, so a transaction can insert only one row into it"
            );
    }

    private ValidationError? CheckLimits()
    {
        if (If.Length > Transaction.MaximumOperations)
        {
            return new ValidationError(PathOf("if"), $"has more than {Transaction.MaximumOperations} conditions");
        }

        if (Then.Length + Else.Length > Transaction.MaximumOperations)
        {
            return new ValidationError(
                PathOf(Then.Length >= Else.Length ? "then" : "else"),
                $"exceeds the limit of {Transaction.MaximumOperations} operations for both branches together"
            );
        }

        // A transaction creates at most one lease, so all of its puts with a TTL must have the same one.
        var withTtl = Then.Concat(Else).Where(operation => operation.Lease.TtlMs > 0).ToList();
        var other = withTtl.Find(operation => operation.Lease.TtlMs != withTtl[0].Lease.TtlMs);
        return other is null
            ? null
            : new ValidationError(
                $"{other.Path}.ttl",
                "differs from that of an earlier put: a transaction can create only one lease"
            );
    }

    private delegate ValidationError? ReadItem<T>(JsonElement json, string path, out T item);

    private static ValidationError? ReadList<T>(
        string name,
        JsonElement? json,
        ReadItem<T> read,
        out ImmutableArray<T> items
    )
    {
        items = [];
        if (json is not { } list)
        {
            return null;
        }

        if (list.ValueKind != JsonValueKind.Array)
        {
            return new ValidationError(name, $"is {ColumnTypes.Describe(list)}: an array is expected");
        }

        var builder = ImmutableArray.CreateBuilder<T>(list.GetArrayLength());
        foreach (var element in list.EnumerateArray())
        {
            if (read(element, JsonPaths.Item(name, builder.Count), out var item) is { } fault)
            {
                return fault;
            }

            builder.Add(item);
        }

        items = builder.MoveToImmutable();
        return null;
    }
}

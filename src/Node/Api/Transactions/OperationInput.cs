using System.Text.Json;
using RaftCluster.Node.Core.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>
/// A parsed operation of a transaction or a batch. Each subclass parses one kind of operation, binds it to its table's
/// definition, and writes its result as JSON.
/// </summary>
internal abstract class OperationInput(OperationHead head)
{
    public OperationHead Head => head;

    /// <inheritdoc cref="OperationHead.Path"/>
    public string Path => head.Path;

    /// <inheritdoc cref="OperationHead.Table"/>
    public string Table => head.Table;

    public bool IsRead => head.Form.Effect == OperationEffect.Reads;

    /// <summary>
    /// The operation as parsed, before binding. Access is checked against its keys, so binding must not touch any
    /// others.
    /// </summary>
    public abstract Operation Parsed { get; }

    /// <summary>Whether the cluster generates the key of the row that it writes.</summary>
    public virtual bool GeneratesKey => false;

    /// <summary>The lease that it names or creates; the default for none.</summary>
    public virtual LeaseChoice Lease => default;

    /// <summary>Parses an operation from the unread members of an object.</summary>
    /// <param name="path">Its path in the request body, for errors.</param>
    /// <param name="maxValueLength">The maximum length of a value, in bytes.</param>
    /// <param name="operation">The operation; meaningless after an error.</param>
    public static ValidationError? Read(
        ObjectReader reader,
        string path,
        int maxValueLength,
        out OperationInput operation
    )
    {
        operation = null!;

        // The member "op". For an unknown one, the form is null and the reader has recorded the error.
        var form = OperationForm.ReadOp(reader);
        var table = ConditionInput.TableOf(reader);
        if (form?.Effect != OperationEffect.Reads && TableChecks.CheckWritable("table", table) is not null)
        {
            reader.Fail("table", "is a system table: it can be read, not written");
        }

        if (reader.Fault is null)
        {
            operation = form!.Read(reader, new OperationHead(form, path, table, maxValueLength));
            reader.End();
        }

        return reader.Fault?.In(path);
    }

    /// <summary>
    /// Binds it: validates it against its table's definition, and converts it into the operation that is proposed.
    /// Defaults such as "now" are computed from <paramref name="moment"/>. Returns the error, or null.
    /// </summary>
    public virtual ValidationError? Bind(Table table, DefaultsContext moment, out Operation bound)
    {
        bound = Parsed;
        return null;
    }

    /// <summary>Writes the JSON members that describe its result.</summary>
    /// <param name="rows">Writes the rows that it read.</param>
    public abstract void WriteResult(Utf8JsonWriter json, OperationResult result, long revision, RowOutput rows);

    protected static void WriteVersion(Utf8JsonWriter json, long revision, long version)
    {
        json.WriteNumber("revision", revision);
        json.WriteNumber("version", version);
    }
}

/// <summary>The members that every operation has, and the node's limit on values.</summary>
/// <param name="Path">Its path in the request body, for errors.</param>
/// <param name="MaxValueLength">The maximum length of a value, in bytes.</param>
internal readonly record struct OperationHead(OperationForm Form, string Path, string Table, int MaxValueLength);

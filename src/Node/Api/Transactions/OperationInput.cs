using System.Text.Json;
using RaftCluster.Node.Tables;
using RaftCluster.StateMachine;

namespace RaftCluster.Node.Api;

/// <summary>An operation as a caller writes it, and its result as the caller is told.</summary>
internal abstract class OperationInput(OperationHead head)
{
    /// <summary>The members that every operation has.</summary>
    public OperationHead Head => head;

    /// <inheritdoc cref="OperationHead.Place"/>
    public string Place => head.Place;

    /// <inheritdoc cref="OperationHead.Table"/>
    public string Table => head.Table;

    /// <summary>Whether it only reads.</summary>
    public bool IsRead => head.Form.Effect == OperationEffect.Reads;

    /// <summary>The operation as far as the request alone says. Authorisation asks it for its keys, so binding must touch no others.</summary>
    public abstract Operation Stated { get; }

    /// <summary>Whether the key of the row it writes was left to the cluster.</summary>
    public virtual bool MakesKey => false;

    /// <summary>The lease that it names or makes.</summary>
    public virtual LeaseChoice Lease => default;

    /// <summary>Reads an operation from what is left of an object.</summary>
    /// <param name="reader">The object.</param>
    /// <param name="place">Where it stands in the request.</param>
    /// <param name="longestValue">The longest value, in bytes.</param>
    /// <param name="operation">What was read; of no use after a fault.</param>
    public static Fault? Read(ObjectReader reader, string place, int longestValue, out OperationInput operation)
    {
        operation = null!;
        var form = OperationForm.Take(reader);
        var table = ConditionInput.TableOf(reader);
        if (form?.Effect != OperationEffect.Reads && TableChecks.CheckWritable("table", table) is not null)
        {
            reader.Fail("table", "is the cluster's own table: it can be read, not written");
        }

        if (reader.Fault is null)
        {
            operation = form!.Read(reader, new OperationHead(form, place, table, longestValue));
            reader.End();
        }

        return reader.Fault?.In(place);
    }

    /// <inheritdoc cref="Binding{T}"/>
    public virtual Fault? Bind(Table table, Moment moment, out Operation bound)
    {
        bound = Stated;
        return null;
    }

    /// <summary>Writes the members that tell what it did.</summary>
    /// <param name="json">Where they go.</param>
    /// <param name="result">What it did.</param>
    /// <param name="revision">The revision of its transaction.</param>
    /// <param name="rows">Writes the rows that it read.</param>
    public abstract void WriteResult(Utf8JsonWriter json, OperationResult result, long revision, RowOutput rows);

    protected static void WriteVersion(Utf8JsonWriter json, long revision, long version)
    {
        json.WriteNumber("revision", revision);
        json.WriteNumber("version", version);
    }
}

/// <summary>The members that every operation has, and the node's limit for the others.</summary>
/// <param name="Form">Which operation it is.</param>
/// <param name="Place">Where it stands in the request.</param>
/// <param name="Table">The table's name.</param>
/// <param name="LongestValue">The longest value, in bytes.</param>
internal readonly record struct OperationHead(OperationForm Form, string Place, string Table, int LongestValue);

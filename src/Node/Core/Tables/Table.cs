using RaftCluster.StateMachine;

namespace RaftCluster.Node.Core.Tables;

/// <summary>A table and its definition, as of a revision.</summary>
/// <param name="Definition">Its definition. Built-in tables accept any JSON object.</param>
/// <param name="Revision">The revision of its definition; 0 for built-in tables, except <c>kv</c> with a quota.</param>
/// <param name="Created">The revision that created it; 0 if it has no stored definition.</param>
/// <param name="Version">How often it was defined since; 0 if it has no stored definition.</param>
internal sealed record Table(string Name, TableDefinition Definition, long Revision, long Created, long Version)
{
    /// <summary>The built-in table of opaque values.</summary>
    public static Table KeyValue { get; } = BuiltIn(TableNames.KeyValue);

    /// <summary>
    /// The bytes that its definition counts against the limit for all definitions together; 0 if it has no stored one.
    /// </summary>
    public long Bytes { get; init; }

    /// <summary>Whether the rows hold bytes of any kind, not JSON objects.</summary>
    public bool IsOpaque => Name == TableNames.KeyValue;

    /// <summary>Whether the table exists without being defined. For <c>kv</c>, only a quota can be defined.</summary>
    public bool IsBuiltIn => Revision == 0 || IsOpaque;

    /// <summary>
    /// The requirement that makes a transaction fail if this definition has changed; null for a built-in table. While
    /// the table is held, it names a revision that no definition has, so every write fails it.
    /// </summary>
    public TableRequirement? Requirement =>
        IsBuiltIn ? null : new TableRequirement(Name, IsHeld ? long.MaxValue : Revision);

    /// <summary>
    /// Whether the leader holds back the table's writes, while it checks the last rows before a change of the
    /// definition. Each write then fails its <see cref="Requirement"/>, and is prepared again until the hold ends.
    /// </summary>
    public bool IsHeld { get; init; }

    /// <summary>Creates a built-in table. Its definition is <c>Free</c>: it has no columns.</summary>
    public static Table BuiltIn(string name) => new(name, TableDefinition.Free, Revision: 0, Created: 0, Version: 0);
}

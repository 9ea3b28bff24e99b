namespace RaftCluster.StateMachine.Versions.Merging;

/// <summary>
/// The part of a column's definition that is needed to merge concurrent writes of a row column by column.
/// </summary>
/// <param name="Earlier">The JSON value that rows from before the column was added show in it; empty for null.</param>
public readonly record struct ColumnForm(ColumnRule Rule, ReadOnlyMemory<byte> Earlier = default);

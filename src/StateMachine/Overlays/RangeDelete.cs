namespace RaftCluster.StateMachine;

/// <summary>A range of rows that is removed at once.</summary>
/// <param name="RowsBefore">How many rows the transaction had touched by then, which orders its changes.</param>
internal readonly record struct BulkRemoval(byte[] Table, KeyRange Range, TableSize Size, int RowsBefore = 0);

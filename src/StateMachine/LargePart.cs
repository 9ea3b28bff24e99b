namespace RaftCluster.StateMachine;

/// <summary>A part of a range delete that is cleared: its rows are removed together, at a fixed cost.</summary>
/// <param name="Known">Its size at an earlier revision, which saves counting it while other entries wait.</param>
public readonly record struct LargePart(KeyRange Range, KnownSize Known);

namespace RaftCluster.Node.Platform.Faults;

/// <summary>Why a node can't start: a line for people and a code for scripts.</summary>
/// <param name="Message">What is wrong, in one line.</param>
public sealed record StartFault(int Code, string Message);

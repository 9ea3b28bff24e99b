#if CHAOS
namespace RaftCluster.StateMachine;

/// <summary>The names of deliberate bugs in documents, which chaos builds can enable to test their checks.</summary>
public static class DocumentMutants
{
    /// <summary>The room responds to message 102 at once, even if updates are not yet stored.</summary>
    public const string SayItIsSavedEarly = "say-saved-early";

    /// <summary>A fold removes all rows, whatever the editor's state holds.</summary>
    public const string FoldWithoutComparing = "fold-without-comparing";

    /// <summary>An editor that syncs gets only the rows whose items it lacks.</summary>
    public const string SendNoRemovals = "send-no-removals";

    /// <summary>All of them.</summary>
    public static readonly IReadOnlyList<string> All = [SayItIsSavedEarly, FoldWithoutComparing, SendNoRemovals];
}
#endif

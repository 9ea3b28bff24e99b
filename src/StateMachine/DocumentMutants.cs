#if CHAOS
namespace RaftCluster.StateMachine;

/// <summary>
/// The mutants of Yjs documents: deliberate bugs that the chaos harness enables by name, to show that its checks detect
/// them. A document's updates are stored as rows. Each summary describes the wrong behaviour.
/// </summary>
public static class DocumentMutants
{
    /// <summary>An editor that asks whether its updates are stored gets a yes at once, even if they are not.</summary>
    public const string SayItIsSavedEarly = "say-saved-early";

    /// <summary>
    /// An editor's complete state replaces all rows of its document (a fold), even those with updates that it lacks.
    /// </summary>
    public const string FoldWithoutComparing = "fold-without-comparing";

    /// <summary>
    /// An editor that syncs gets the rows with insertions that it lacks, but not the other deletions.
    /// </summary>
    public const string SendNoRemovals = "send-no-removals";

    public static readonly IReadOnlyList<string> All = [SayItIsSavedEarly, FoldWithoutComparing, SendNoRemovals];
}
#endif

using RaftCluster.StateMachine.Storage;

namespace RaftCluster.Node.Platform.Budgets;

/// <summary>
/// Defines all of a node's pools of memory and open files, and their sizes. Every resource whose use grows with what
/// clients do is charged to one of them.
/// </summary>
/// <remarks>
/// There are two roots, <see cref="Memory"/> and <see cref="Files"/>. Each pool has a guaranteed amount, and may borrow
/// from its root up to a maximum. Within a pool, one caller normally gets only a share, so that others find some left.
/// </remarks>
internal sealed class NodeBudgets
{
    /// <summary>The memory that the server uses for a connection with one short request.</summary>
    public const int ConnectionBytes = 24 << 10;

    private const long MiB = 1 << 20;
    private const int MinCrowdThreshold = 16;

    /// <summary>
    /// Guarantees are given in 128ths of the root. They add up to less than half of it, and any pool may borrow from
    /// the rest.
    /// </summary>
    private const int Parts = 128;

    /// <summary>Creates the budgets for this process's memory and a generous file limit.</summary>
    public NodeBudgets()
        : this(MemoryPlan.OfProcess, files: 65_536, clientConnections: 32_768) { }

    /// <summary>Creates the budgets of a node.</summary>
    /// <param name="clientConnections">How many of them are for the connections of clients.</param>
    public NodeBudgets(MemoryPlan plan, long files, long clientConnections)
    {
        var heap = plan.Heap;
        var eighthOfHeap = Math.Clamp(heap / 8, 16 * MiB, 256 * MiB);
        Plan = plan;
        Memory = new MemoryBudget("memory", plan.Requests);
        Connections = Pool("connections", parts: 8, heap / 8);
        BusyConnections = Pool("busy-connections", parts: 0, heap / 16);
        Handshakes = Pool("tls-handshakes", parts: 2, heap / 8);
        UnreadInput = PoolWithLateShares("unread-input", parts: 2, heap / 16);
        // One caller gets more short requests than streams, so that a connection's limit fits between the two.
        Requests = Memory.AddPool("requests", Memory.Maximum / Parts * 4, heap / 4, shareWaiverThreshold: heap / 128);
        Streams = PoolWithLateShares("streams", parts: 6, heap / 4);
        Watches = PoolWithLateShares("watches", parts: 2, heap / 8);
        Bodies = PoolWithLateShares("bodies", parts: 8, Math.Clamp(heap / 8, 16 * MiB, 384 * MiB));
        Responses = PoolWithLateShares("responses", parts: 6, Math.Clamp(heap / 6, 24 * MiB, 768 * MiB));
        WaitingRows = Pool("waiting-rows", parts: 2, eighthOfHeap);
        FeedEvents = PoolWithLateShares("feed-events", parts: 2, eighthOfHeap);
        LeaderlessRecords = Pool("leaderless-records", parts: 2, Math.Min(heap / 8, 512 * MiB));
        ReplicaQueues = Pool("replica-queues", parts: 2, heap / 8);
        SiteTransfers = Pool("site-transfers", parts: 1, heap / 12);
        SubscriptionWindows = Pool("subscription-windows", parts: 2, heap / 8);
        SubscriptionEvents = Pool("subscription-events", parts: 2, eighthOfHeap);
        DocumentRooms = Pool("document-rooms", parts: 2, heap / 4);
        EditorMessages = Pool("editor-messages", parts: 2, heap / 8);

        // An eighth of the files are for outgoing connections: half for webhooks, and half for forwarding. The files
        // that no pool covers are for the connections of peers, the log and the store.
        var outgoing = Math.Max(4, files / 8);

        // A new client must always find a socket. An idle connection can be closed for it, but one with a request in
        // progress can't. So such connections are limited by two pools: ClientSockets for long-lived requests, and
        // BusySockets for short ones. The example below has 3,200 client connections. Each pool is guaranteed 100, and
        // both together may occupy 3,000. The other 200 remain for new clients.
        var guaranteedSockets = clientConnections / 32;
        var occupiableSockets = clientConnections - (2 * guaranteedSockets);

        // Counting takes a lock, so short requests are counted only when the port has more connections than
        // CrowdThreshold. That must be well before sockets or memory run out: at 100 connections in the example, or
        // earlier if they use a quarter of their guaranteed memory.
        var connectionsInQuarterOfMemory = Connections.Guaranteed / ConnectionBytes / 4;
        CrowdThreshold = Math.Max(MinCrowdThreshold, Math.Min(guaranteedSockets, connectionsInQuarterOfMemory));

        // The busy pool gets the sockets beyond that threshold (2,900), or as many as its memory allows.
        var busyThatFitInMemory = BusyConnections.Maximum / ConnectionBytes;
        var maxBusySockets = Math.Max(1, Math.Min(occupiableSockets - CrowdThreshold, busyThatFitInMemory));

        // One caller normally gets at most half of a pool, but an application with one token must be able to use nearly
        // all sockets. So that rule applies only when fewer than shareWaiverThreshold remain: the last 64th of the
        // client sockets, and the last eighth of the busy sockets, which every caller needs.
        Files = new MemoryBudget("files", occupiableSockets + outgoing, BudgetUnit.Files);
        ClientSockets = Files.AddPool(
            "client-sockets",
            guaranteed: guaranteedSockets,
            maximum: occupiableSockets,
            shareWaiverThreshold: Math.Max(1, occupiableSockets / 64)
        );
        BusySockets = Files.AddPool(
            "busy-sockets",
            guaranteed: guaranteedSockets,
            maximum: maxBusySockets,
            shareWaiverThreshold: Math.Max(1, maxBusySockets / 8)
        );
        WebhookSockets = Files.AddPool("webhook-sockets", guaranteed: outgoing / 2, maximum: outgoing / 2);
        ForwardingSockets = Files.AddPool(
            "forwarding-sockets",
            guaranteed: outgoing / 2,
            maximum: outgoing / 2,
            shareWaiverThreshold: Math.Max(1, outgoing / 128)
        );
    }

    public MemoryPlan Plan { get; }

    /// <summary>The root of all pools of memory.</summary>
    public MemoryBudget Memory { get; }

    /// <summary>The server's memory for each client connection.</summary>
    public MemoryBudget Connections { get; }

    /// <summary>
    /// The server's memory for the connections in <see cref="BusySockets"/>, which bounds this pool. They can't be
    /// closed for new connections, so they must not use up <see cref="Connections"/>.
    /// </summary>
    public MemoryBudget BusyConnections { get; }

    /// <summary>The TLS handshakes of clients that are under way.</summary>
    public MemoryBudget Handshakes { get; }

    /// <summary>What the server has received from clients, and no request has read yet.</summary>
    public MemoryBudget UnreadInput { get; }

    /// <summary>Concurrent short requests on an HTTP/2 connection.</summary>
    public MemoryBudget Requests { get; }

    /// <summary>Requests that stay open: streams, feeds, long polls, WebSockets, waiters.</summary>
    public MemoryBudget Streams { get; }

    /// <summary>The watches of etcd's clients.</summary>
    public MemoryBudget Watches { get; }

    /// <summary>The bodies of open requests.</summary>
    public MemoryBudget Bodies { get; }

    /// <summary>Responses that clients have not read yet.</summary>
    public MemoryBudget Responses { get; }

    /// <summary>Rows that waiting reads and transactions hold.</summary>
    public MemoryBudget WaitingRows { get; }

    /// <summary>Events of the change feed that readers have not consumed yet.</summary>
    public MemoryBudget FeedEvents { get; }

    /// <summary>Large rows of tables without a leader that requests are working on.</summary>
    public MemoryBudget LeaderlessRecords { get; }

    /// <summary>Requests that wait to be sent to other replicas of tables without a leader.</summary>
    public MemoryBudget ReplicaQueues { get; }

    /// <summary>Rows that are gathered while tables are copied from another site.</summary>
    public MemoryBudget SiteTransfers { get; }

    /// <summary>The windows of unfinished events of all subscriptions.</summary>
    public MemoryBudget SubscriptionWindows { get; }

    /// <summary>Events of subscriptions on their way to workers and receivers.</summary>
    public MemoryBudget SubscriptionEvents { get; }

    /// <summary>The documents that are open.</summary>
    public MemoryBudget DocumentRooms { get; }

    /// <summary>Messages that editors have not read yet.</summary>
    public MemoryBudget EditorMessages { get; }

    /// <summary>
    /// With more client connections than this, the port is crowded, and busy ones count against their callers' shares.
    /// </summary>
    public long CrowdThreshold { get; }

    /// <summary>The root of all pools of open files.</summary>
    public MemoryBudget Files { get; }

    /// <summary>Connections that carry a long-lived request.</summary>
    public MemoryBudget ClientSockets { get; }

    /// <summary>Connections with a short request under way. They count only while the port is crowded.</summary>
    public MemoryBudget BusySockets { get; }

    /// <summary>Connections to the receivers of webhooks.</summary>
    public MemoryBudget WebhookSockets { get; }

    /// <summary>Connections that each carry one client's request to another node.</summary>
    public MemoryBudget ForwardingSockets { get; }

    /// <summary>Both roots, each followed by its pools.</summary>
    public IEnumerable<MemoryBudget> All => [Memory, .. Memory.Pools, Files, .. Files.Pools];

    /// <summary>
    /// Adds a pool of memory that is guaranteed <paramref name="parts"/> of the root's <see cref="Parts"/>, and may
    /// borrow up to <paramref name="maximum"/> bytes in all.
    /// </summary>
    private MemoryBudget Pool(string name, int parts, long maximum) =>
        Memory.AddPool(name, Memory.Maximum / Parts * parts, maximum);

    /// <summary>
    /// Like <see cref="Pool"/>, but one caller is limited to its share only when less than an eighth of the pool is
    /// left. Many clients often use a single token, and must be able to use most of the pool.
    /// </summary>
    private MemoryBudget PoolWithLateShares(string name, int parts, long maximum) =>
        Memory.AddPool(name, Memory.Maximum / Parts * parts, maximum, shareWaiverThreshold: maximum / 8);
}

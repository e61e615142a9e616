//! The requests of nfnetlink: rules of nftables, and the queue through which they pass packets to user space.

use std::{
    io,
    net::IpAddr,
    os::fd::{AsFd, BorrowedFd, OwnedFd},
    sync::Arc,
};

use rustix::{
    io::Errno,
    net::{AddressFamily, SocketFlags, SocketType, netlink, socket_with, sockopt},
};

use super::netlink::{HEADER, attribute, find_attribute, message, text};

/// Packets with this mark are not queued.
pub(super) const MARK: u32 = 0x7665_0000;
const QUEUE: u16 = 0x7665;
/// The most packets that the kernel holds, for all links together.
const QUEUE_LENGTH: u32 = 200_000;
const BUFFER_BYTES: usize = 16 << 20;
const TABLE: &str = "sandbox";
const QUEUE_CHAIN: &str = "enqueue";
/// Before defragmentation, connection tracking and the namespace's own rules.
const PRIORITY: i32 = -450;

/// The offset of the flags in a TCP header.
const TCP_FLAGS: i32 = 13;
/// The flags that open a connection, without and with ECN.
const OPENING: [u8; 2] = [0x02, 0xc2];

// From linux/netfilter/nf_tables.h. The attributes of an expression are numbered from 1; see `fields`.
const NFTA_TABLE: u16 = 1;
const NFTA_TABLE_FLAGS: u16 = 2;
/// The table is removed with the socket that has created it.
const NFT_TABLE_F_OWNER: i32 = 2;
const NFTA_CHAIN_NAME: u16 = 3;
const NFTA_CHAIN_HOOK: u16 = 4;
const NFTA_RULE_CHAIN: u16 = 2;
const NFTA_RULE_EXPRESSIONS: u16 = 4;
const NFTA_LIST_ELEM: u16 = 1;
const NFTA_DATA_VALUE: u16 = 1;
const NFTA_DATA_VERDICT: u16 = 2;

/// Whether a packet enters or leaves the namespace.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Direction {
    In,
    Out,
}

impl Direction {
    fn chain(self) -> &'static str {
        if self == Self::In { "ingress" } else { "egress" }
    }

    fn hook(self) -> i32 {
        if self == Self::In { libc::NF_INET_PRE_ROUTING } else { libc::NF_INET_LOCAL_OUT }
    }
}

/// The rules of one IP version, in a table of their own.
pub(super) struct Rules {
    socket: OwnedFd,
    is_ipv6: bool,
    table: String,
}

impl Rules {
    /// Creates the table, which queues nothing yet.
    pub(super) fn create(is_ipv6: bool) -> io::Result<Self> {
        let this = Self { socket: open()?, is_ipv6, table: TABLE.to_owned() };
        let mut batch = this.request(libc::NFT_MSG_NEWTABLE, &[]);
        for direction in [Direction::In, Direction::Out] {
            batch.extend(this.base_chain(direction.chain(), direction.hook(), PRIORITY));
        }
        batch.extend(this.request(libc::NFT_MSG_NEWCHAIN, &[text(NFTA_CHAIN_NAME, QUEUE_CHAIN)]));
        // More kernels have the target of iptables than `nft_queue`. This is `xt_NFQ_info_v3`: one queue, which packets
        // bypass if nobody listens.
        let options = [QUEUE, 1, 1, 0].map(u16::to_ne_bytes).concat();
        let enqueue = [
            has_meta(libc::NFT_META_MARK, libc::NFT_CMP_NEQ, &MARK.to_ne_bytes()),
            expression("target", &[name("NFQUEUE"), number(3), options]),
        ];
        batch.extend(this.rule(QUEUE_CHAIN, &enqueue));
        this.commit(&batch).map(|()| this)
    }

    /// Creates a table that drops what hosts behind these bridges begin with this machine, or send through it.
    pub(super) fn firewall(is_ipv6: bool, bridges: &[String]) -> io::Result<Self> {
        let this = Self {
            socket: open()?,
            is_ipv6,
            table: format!("veil-{}", bridges.first().map_or("", |name| name)),
        };
        let owner = attribute(NFTA_TABLE_FLAGS, &number(NFT_TABLE_F_OWNER));
        let mut batch = this.request(libc::NFT_MSG_NEWTABLE, &[owner]);
        batch.extend(this.base_chain("input", libc::NF_INET_LOCAL_IN, 0));
        batch.extend(this.base_chain("forward", libc::NF_INET_FORWARD, 0));
        // Not by connection tracking, which would take a connection that a fault has reset for one of the container.
        let (register, syn, ack) = (number(libc::NFT_REG_1), 0x02, 0x10);
        let [mask, xor] = [syn | ack, 0].map(|flags| attribute(NFTA_DATA_VALUE, &[flags]));
        let opens_tcp = [
            has_meta(libc::NFT_META_L4PROTO, libc::NFT_CMP_EQ, &[libc::IPPROTO_TCP as u8]),
            load(libc::NFT_PAYLOAD_TRANSPORT_HEADER, TCP_FLAGS, 1),
            expression("bitwise", &[register.clone(), register.clone(), number(1), mask, xor]),
            compare(libc::NFT_CMP_EQ, &[syn]),
        ];
        let begins_udp = [
            has_meta(libc::NFT_META_L4PROTO, libc::NFT_CMP_EQ, &[libc::IPPROTO_UDP as u8]),
            expression("ct", &[register, number(libc::NFT_CT_DIRECTION)]),
            compare(libc::NFT_CMP_EQ, &[0]),
        ];
        for bridge in bridges.iter().map(|bridge| name(bridge)) {
            let leaves = has_meta(libc::NFT_META_OIFNAME, libc::NFT_CMP_NEQ, &bridge);
            for (chain, condition) in
                [("input", opens_tcp.concat()), ("input", begins_udp.concat()), ("forward", leaves)]
            {
                let source = has_meta(libc::NFT_META_IIFNAME, libc::NFT_CMP_EQ, &bridge);
                batch.extend(this.rule(chain, &[source, condition, verdict(&[number(libc::NF_DROP)])]));
            }
        }
        this.commit(&batch).map(|()| this)
    }

    fn base_chain(&self, chain: &str, hook: i32, priority: i32) -> Vec<u8> {
        let hook = attribute(NFTA_CHAIN_HOOK, &fields(&[number(hook), number(priority)]));
        self.request(libc::NFT_MSG_NEWCHAIN, &[text(NFTA_CHAIN_NAME, chain), hook])
    }

    /// Queues exactly the packets from or to these addresses. With `ports`, also those of the local TCP servers on them,
    /// and each that opens a connection to this host. The switch is atomic.
    pub(super) fn replace(
        &self,
        direction: Direction,
        addresses: &[IpAddr],
        ports: Option<&[u16]>,
    ) -> io::Result<()> {
        let (source, length) = if self.is_ipv6 { (8, 16) } else { (12, 4) };
        let offset = if direction == Direction::In { source } else { source + length };
        let mut batch = self.request(libc::NFT_MSG_DELRULE, &[text(NFTA_RULE_CHAIN, direction.chain())]);
        let addresses = addresses.iter().filter(|address| address.is_ipv6() == self.is_ipv6);
        let mut conditions = Vec::from_iter(
            addresses.map(|address| has(libc::NFT_PAYLOAD_NETWORK_HEADER, offset, &octets(*address))),
        );
        let local_port = if direction == Direction::In { 2 } else { 0 };
        conditions
            .extend(ports.into_iter().flatten().map(|port| is_tcp_with(local_port, &port.to_be_bytes())));
        if ports.is_some() && direction == Direction::In {
            conditions.extend(OPENING.map(|flags| is_tcp_with(TCP_FLAGS, &[flags])));
        }
        for condition in conditions {
            let jump = verdict(&[number(libc::NFT_GOTO), name(QUEUE_CHAIN)]);
            batch.extend(self.rule(direction.chain(), &[condition, jump]));
        }
        self.commit(&batch)
    }

    fn rule(&self, chain: &str, expressions: &[Vec<u8>]) -> Vec<u8> {
        let body = [text(NFTA_RULE_CHAIN, chain), attribute(NFTA_RULE_EXPRESSIONS, &expressions.concat())];
        self.request(libc::NFT_MSG_NEWRULE, &body)
    }

    fn request(&self, kind: i32, attributes: &[Vec<u8>]) -> Vec<u8> {
        let family = if self.is_ipv6 { libc::NFPROTO_IPV6 } else { libc::NFPROTO_IPV4 };
        let flags = if kind == libc::NFT_MSG_DELRULE { 0 } else { libc::NLM_F_CREATE };
        let body = [vec![family as u8, 0, 0, 0], text(NFTA_TABLE, &self.table), attributes.concat()];
        message(((libc::NFNL_SUBSYS_NFTABLES << 8) | kind) as u16, flags, &body.concat())
    }

    fn commit(&self, batch: &[u8]) -> io::Result<()> {
        let [begin, end] = [libc::NFNL_MSG_BATCH_BEGIN, libc::NFNL_MSG_BATCH_END]
            .map(|kind| message(kind as u16, 0, &[0, 0, 0, libc::NFNL_SUBSYS_NFTABLES as u8]));
        execute(&self.socket, &[&begin, batch, &end].concat())
    }
}

/// The packets that the rules have selected. The kernel holds each until its verdict.
pub(super) struct PacketQueue {
    socket: Arc<OwnedFd>,
    buffer: Vec<u8>,
}

impl PacketQueue {
    pub(super) fn bind() -> io::Result<Self> {
        let socket = open()?;
        let whole_packets = [0, 0, 0xff, 0xff, libc::NFQNL_COPY_PACKET as u8];
        let settings = [
            attribute(libc::NFQA_CFG_CMD as u16, &[libc::NFQNL_CFG_CMD_BIND as u8, 0, 0, 0]),
            attribute(libc::NFQA_CFG_PARAMS as u16, &whole_packets),
            attribute(libc::NFQA_CFG_QUEUE_MAXLEN as u16, &QUEUE_LENGTH.to_be_bytes()),
        ];
        execute(&socket, &queue_message(libc::NFQNL_MSG_CONFIG, &settings.concat()))?;
        Ok(Self { socket: Arc::new(socket), buffer: vec![0; 128 << 10] })
    }

    /// Whether the kernel segments packets and computes their checksums first. Without that, one stands for up to 64 KiB.
    pub(super) fn set_segmented(&self, is_segmented: bool) -> io::Result<()> {
        let flags = if is_segmented { 0 } else { libc::NFQA_CFG_F_GSO };
        let settings = [
            attribute(libc::NFQA_CFG_MASK as u16, &number(libc::NFQA_CFG_F_GSO)),
            attribute(libc::NFQA_CFG_FLAGS as u16, &number(flags)),
        ];
        // Reading an answer here would take packets from the queue.
        rustix::io::write(&self.socket, &queue_message(libc::NFQNL_MSG_CONFIG, &settings.concat()))?;
        Ok(())
    }

    /// The next packet, if one has arrived.
    pub(super) fn receive(&mut self) -> Option<(Direction, Vec<u8>, Ticket)> {
        loop {
            let length = rustix::io::read(&self.socket, &mut self.buffer[..]).ok()?;
            let received = &self.buffer[..length];
            // A verdict fails if the packet has gone with its device.
            if error_of(received).is_some() {
                continue;
            }
            let attributes = received.get(HEADER + 4..)?;
            let [id @ .., _, _, hook] =
                *find_attribute(attributes, libc::NFQA_PACKET_HDR as u16)?.first_chunk::<7>()?;
            let info = find_attribute(attributes, libc::NFQA_SKB_INFO as u16).and_then(<[u8]>::first_chunk);
            let is_offloaded = info.is_some_and(|info| {
                i32::from_be_bytes(*info) & (libc::NFQA_SKB_GSO | libc::NFQA_SKB_CSUMNOTREADY) != 0
            });
            let ticket = Ticket { socket: self.socket.clone(), id, verdict: libc::NF_DROP, is_offloaded };
            let direction =
                if i32::from(hook) == Direction::In.hook() { Direction::In } else { Direction::Out };
            return Some((
                direction,
                find_attribute(attributes, libc::NFQA_PAYLOAD as u16)?.to_vec(),
                ticket,
            ));
        }
    }
}

impl AsFd for PacketQueue {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.socket.as_fd()
    }
}

/// Stands for a packet that the kernel holds. Dropping it drops the packet.
#[derive(Debug)]
pub(super) struct Ticket {
    socket: Arc<OwnedFd>,
    id: [u8; 4],
    verdict: i32,
    /// Whether it is yet to be segmented, or to get its checksum.
    pub(super) is_offloaded: bool,
}

impl Ticket {
    /// Lets the packet pass.
    pub(super) fn accept(mut self) {
        self.verdict = libc::NF_ACCEPT;
        drop(self);
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        let verdict =
            attribute(libc::NFQA_VERDICT_HDR as u16, &[self.verdict.to_be_bytes(), self.id].concat());
        // Without a verdict, the packet is lost.
        let _ = rustix::io::write(&self.socket, &queue_message(libc::NFQNL_MSG_VERDICT, &verdict));
    }
}

/// An address as packets have it.
pub(super) fn octets(address: IpAddr) -> Vec<u8> {
    match address {
        IpAddr::V4(address) => address.octets().to_vec(),
        IpAddr::V6(address) => address.octets().to_vec(),
    }
}

/// Makes room for bursts. In a user namespace, the machine's limits apply.
pub(super) fn enlarge_buffers(socket: impl AsFd) -> io::Result<()> {
    sockopt::set_socket_recv_buffer_size_force(&socket, BUFFER_BYTES)
        .or_else(|_| sockopt::set_socket_recv_buffer_size(&socket, BUFFER_BYTES))?;
    sockopt::set_socket_send_buffer_size_force(&socket, BUFFER_BYTES)
        .or_else(|_| sockopt::set_socket_send_buffer_size(&socket, BUFFER_BYTES))?;
    Ok(())
}

fn open() -> io::Result<OwnedFd> {
    let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
    let socket = socket_with(AddressFamily::NETLINK, SocketType::RAW, flags, Some(netlink::NETFILTER))?;
    enlarge_buffers(&socket).map(|()| socket)
}

/// The kernel has handled the messages when the write returns, and answers only those that have failed.
fn execute(socket: &OwnedFd, messages: &[u8]) -> io::Result<()> {
    rustix::io::write(socket, messages)?;
    let mut first = None;
    let mut answer = [0; HEADER + 4];
    loop {
        match rustix::io::read(socket, &mut answer) {
            Ok(_) => first = first.or_else(|| error_of(&answer)),
            Err(Errno::AGAIN) => return first.map_or(Ok(()), Err),
            Err(error) => return Err(error.into()),
        }
    }
}

fn error_of(message: &[u8]) -> Option<io::Error> {
    let code = i32::from_ne_bytes(*message.get(HEADER..)?.first_chunk()?);
    (message[4..6] == (libc::NLMSG_ERROR as u16).to_ne_bytes()).then(|| io::Error::from_raw_os_error(-code))
}

fn queue_message(kind: i32, attributes: &[u8]) -> Vec<u8> {
    let body = [&[0, 0], &QUEUE.to_be_bytes(), attributes].concat();
    message(((libc::NFNL_SUBSYS_QUEUE << 8) | kind) as u16, 0, &body)
}

fn expression(kind: &str, values: &[Vec<u8>]) -> Vec<u8> {
    attribute(NFTA_LIST_ELEM, &fields(&[name(kind), fields(values)]))
}

/// The expressions that match a value in a header.
fn has(header: i32, offset: i32, value: &[u8]) -> Vec<u8> {
    [load(header, offset, value.len()), compare(libc::NFT_CMP_EQ, value)].concat()
}

fn load(header: i32, offset: i32, length: usize) -> Vec<u8> {
    expression("payload", &[libc::NFT_REG_1, header, offset, length as i32].map(number))
}

fn has_meta(key: i32, operator: i32, value: &[u8]) -> Vec<u8> {
    [expression("meta", &[libc::NFT_REG_1, key].map(number)), compare(operator, value)].concat()
}

fn is_tcp_with(offset: i32, value: &[u8]) -> Vec<u8> {
    [
        has_meta(libc::NFT_META_L4PROTO, libc::NFT_CMP_EQ, &[libc::IPPROTO_TCP as u8]),
        has(libc::NFT_PAYLOAD_TRANSPORT_HEADER, offset, value),
    ]
    .concat()
}

fn verdict(values: &[Vec<u8>]) -> Vec<u8> {
    expression("immediate", &[number(libc::NFT_REG_VERDICT), attribute(NFTA_DATA_VERDICT, &fields(values))])
}

fn compare(operator: i32, value: &[u8]) -> Vec<u8> {
    expression("cmp", &[number(libc::NFT_REG_1), number(operator), attribute(NFTA_DATA_VALUE, value)])
}

/// Attributes of the kinds 1, 2 and so on.
fn fields(values: &[Vec<u8>]) -> Vec<u8> {
    (1..).zip(values).flat_map(|(kind, value)| attribute(kind, value)).collect()
}

fn number(value: i32) -> Vec<u8> {
    value.to_be_bytes().to_vec()
}

fn name(text: &str) -> Vec<u8> {
    [text.as_bytes(), &[0]].concat()
}

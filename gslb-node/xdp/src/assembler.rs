//! A small assembler for BPF instructions (RFC 9669), so that the build needs no C compiler for BPF.

use crate::sys::bpf::Map;
use std::os::fd::{AsFd, AsRawFd};

/// A BPF register. Calls take their arguments from `R1` onwards, return in `R0`, and preserve `R6` to `R9`.
#[derive(Clone, Copy, Debug)]
pub enum Register {
    R0 = 0,
    R1 = 1,
    R2 = 2,
    R3 = 3,
    R6 = 6,
    R7 = 7,
    R8 = 8,
    /// The read-only pointer to the end of the stack.
    Stack = 10,
}

/// The width of a memory access.
#[derive(Clone, Copy, Debug)]
pub enum Size {
    U8 = 0x10,
    U16 = 0x08,
    U32 = 0x00,
}

/// The condition of a jump. Comparisons are unsigned.
#[derive(Clone, Copy, Debug)]
pub enum Condition {
    Equal = 0x10,
    Greater = 0x20,
    /// The operands have at least one set bit in common.
    HasBits = 0x40,
    NotEqual = 0x50,
    Less = 0xa0,
}

/// A kernel function that a program can call.
#[derive(Clone, Copy, Debug)]
pub enum Helper {
    MapLookup = 1,
    RedirectMap = 51,
    AdjustTail = 65,
}

/// The return value of an XDP program.
#[derive(Clone, Copy, Debug)]
pub enum Verdict {
    Drop = 1,
    Pass = 2,
    Transmit = 3,
}

/// The second operand of an instruction.
#[derive(Clone, Copy, Debug)]
pub enum Operand {
    Register(Register),
    Constant(i32),
}

impl From<Register> for Operand {
    fn from(register: Register) -> Self {
        Self::Register(register)
    }
}

impl From<i32> for Operand {
    fn from(constant: i32) -> Self {
        Self::Constant(constant)
    }
}

/// The target of forward jumps. [`Assembler::place`] sets its position.
#[derive(Debug, Default)]
pub struct Label {
    jumps: Vec<usize>,
}

/// An instruction in the kernel's layout (`struct bpf_insn`).
#[derive(Clone, Copy, Debug)]
#[repr(C)]
pub(crate) struct Instruction {
    opcode: u8,
    registers: u8,
    offset: i16,
    constant: i32,
}

#[derive(Debug, Default)]
pub struct Assembler {
    pub(crate) instructions: Vec<Instruction>,
}

impl Assembler {
    pub fn set(&mut self, to: Register, value: impl Into<Operand>) {
        self.push_binary(0xb7, to, value.into());
    }

    pub fn add(&mut self, to: Register, value: impl Into<Operand>) {
        self.push_binary(0x07, to, value.into());
    }

    pub fn subtract(&mut self, from: Register, value: impl Into<Operand>) {
        self.push_binary(0x17, from, value.into());
    }

    /// Loads a value in the byte order of the host.
    pub fn load(&mut self, size: Size, to: Register, base: Register, offset: i16) {
        self.push(0x61 | size as u8, to, base, offset, 0);
    }

    /// Loads a 16-bit field in network byte order.
    pub fn load_be16(&mut self, to: Register, base: Register, offset: i16) {
        self.load(Size::U16, to, base, offset);
        self.push(0xdc, to, Register::R0, 0, 16);
    }

    pub fn store(&mut self, size: Size, base: Register, offset: i16, value: impl Into<Operand>) {
        match value.into() {
            Operand::Register(from) => self.push(0x63 | size as u8, base, from, offset, 0),
            Operand::Constant(n) => self.push(0x62 | size as u8, base, Register::R0, offset, n),
        }
    }

    /// Loads the address of a map, which takes two instructions.
    pub fn set_map(&mut self, to: Register, map: &Map) {
        // Source register 1 marks the constant as the file descriptor of a map.
        self.push(0x18, to, Register::R1, 0, map.as_fd().as_raw_fd());
        self.push(0, Register::R0, Register::R0, 0, 0);
    }

    /// Looks up the key at `key_offset` on the stack. Sets `R0` to the address of the value, or jumps to `missing`.
    pub fn look_up(&mut self, map: &Map, key_offset: i16, missing: &mut Label) {
        self.set_map(Register::R1, map);
        self.set(Register::R2, Register::Stack);
        self.add(Register::R2, i32::from(key_offset));
        self.call(Helper::MapLookup);
        self.jump_if(Register::R0, Condition::Equal, 0, missing);
    }

    /// Atomically increments one counter of a map from [`Map::counters`].
    pub fn count(&mut self, counters: &Map, index: impl Into<Operand>) {
        let mut done = Label::default();
        self.store(Size::U32, Register::Stack, -4, index);
        self.look_up(counters, -4, &mut done);
        self.set(Register::R1, 1);
        self.push(0xdb, Register::R0, Register::R1, 0, 0);
        self.place(done);
    }

    pub fn jump_if(
        &mut self,
        left: Register,
        condition: Condition,
        right: impl Into<Operand>,
        target: &mut Label,
    ) {
        target.jumps.push(self.instructions.len());
        self.push_binary(0x05 | condition as u8, left, right.into());
    }

    pub fn jump(&mut self, target: &mut Label) {
        target.jumps.push(self.instructions.len());
        self.push_binary(0x05, Register::R0, 0.into());
    }

    /// Makes all jumps to `label` continue at the next instruction.
    pub fn place(&mut self, label: Label) {
        let target = self.instructions.len();
        for at in label.jumps {
            if let Some(jump) = self.instructions.get_mut(at) {
                jump.offset = (target - at - 1) as i16;
            }
        }
    }

    pub fn call(&mut self, helper: Helper) {
        self.push_binary(0x85, Register::R0, (helper as i32).into());
    }

    /// Ends the program, which returns `R0`.
    pub fn exit(&mut self) {
        self.push_binary(0x95, Register::R0, 0.into());
    }

    pub fn exit_with(&mut self, verdict: Verdict) {
        self.set(Register::R0, verdict as i32);
        self.exit();
    }

    fn push_binary(&mut self, opcode: u8, to: Register, value: Operand) {
        match value {
            Operand::Register(from) => self.push(opcode | 0x08, to, from, 0, 0),
            Operand::Constant(constant) => self.push(opcode, to, Register::R0, 0, constant),
        }
    }

    fn push(&mut self, opcode: u8, to: Register, from: Register, offset: i16, constant: i32) {
        let (low, high) = if cfg!(target_endian = "little") { (to, from) } else { (from, to) };
        let registers = low as u8 | (high as u8) << 4;
        self.instructions.push(Instruction { opcode, registers, offset, constant });
    }
}
